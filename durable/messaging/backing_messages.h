// The messages of the actors behind topics and pools, and their replies.
#ifndef TROUPE_DURABLE_MESSAGING_BACKING_MESSAGES_H_
#define TROUPE_DURABLE_MESSAGING_BACKING_MESSAGES_H_

#include "cluster/app/messages.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"

TROUPE_REPLY(troupe::internal::v1::ProbeVersion, troupe::internal::v1::ProbedVersion);
TROUPE_REPLY(troupe::internal::v1::PollChanges, troupe::internal::v1::PolledChanges);

TROUPE_REPLY(troupe::messaging::v1::CreateTopicRequest, troupe::messaging::v1::CreateTopicResponse);
TROUPE_REPLY(troupe::messaging::v1::UpdateTopicRequest, troupe::messaging::v1::TopicInfo);
TROUPE_REPLY(troupe::messaging::v1::DeleteTopicRequest, troupe::messaging::v1::DeleteTopicResponse);
TROUPE_REPLY(troupe::messaging::v1::DescribeTopicRequest, troupe::messaging::v1::TopicInfo);
TROUPE_REPLY(troupe::messaging::v1::AppendRequest, troupe::messaging::v1::AppendResponse);
TROUPE_REPLY(troupe::messaging::v1::CommitCursorRequest, troupe::messaging::v1::CommitCursorResponse);
TROUPE_REPLY(troupe::messaging::v1::DeleteConsumerRequest, troupe::messaging::v1::DeleteConsumerResponse);
TROUPE_REPLY(troupe::messaging::v1::CreateFeedRequest, troupe::messaging::v1::CreateFeedResponse);
TROUPE_REPLY(troupe::internal::v1::FeedPage, troupe::internal::v1::FedPage);
TROUPE_REPLY(troupe::internal::v1::KeyedAppend, troupe::messaging::v1::AppendResponse);
TROUPE_REPLY(troupe::internal::v1::LocateFetch, troupe::internal::v1::FetchRange);

TROUPE_REPLY(troupe::messaging::v1::CreateStatePoolRequest, troupe::messaging::v1::CreateStatePoolResponse);
TROUPE_REPLY(troupe::messaging::v1::SetStatePoolQuotaRequest, troupe::messaging::v1::SetStatePoolQuotaResponse);
TROUPE_REPLY(troupe::messaging::v1::DeleteStatePoolRequest, troupe::messaging::v1::DeleteStatePoolResponse);
TROUPE_REPLY(troupe::messaging::v1::UpdateStateRequest, troupe::messaging::v1::UpdateStateResponse);
TROUPE_REPLY(troupe::messaging::v1::GetStateRequest, troupe::internal::v1::PoolReading);
TROUPE_REPLY(troupe::messaging::v1::ListStateKeysRequest, troupe::messaging::v1::ListStateKeysResponse);
TROUPE_REPLY(troupe::internal::v1::ReadPoolUpTo, troupe::internal::v1::PoolReading);

#endif  // TROUPE_DURABLE_MESSAGING_BACKING_MESSAGES_H_
