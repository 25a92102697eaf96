// The request filters of the services for topics and pools.
#include "server/api/filter_parts.h"
#include "troupe/messaging/v1/durable_topics.pb.h"
#include "troupe/messaging/v1/pubsub.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {
namespace {

namespace messaging1 = messaging::v1;

absl::Status Authorize(const FilterContext& context, messaging1::PublishRequest& request) {
  for (const messaging1::TopicMessage& message : request.messages()) {
    if (absl::Status status = NeedForCall(context, AccessKind::kPublish, message.topic()); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Authorize(const FilterContext& context, messaging1::PublishAckedRequest& request) {
  return NeedForCall(context, AccessKind::kPublish, request.message().topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::SubscribeRequest& request) {
  if (!request.has_open()) return absl::OkStatus();
  return NeedForStream(context, AccessKind::kSubscribe, request.open().pattern());
}

template <typename Request>
absl::Status AuthorizeProducer(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return NeedForCall(context, AccessKind::kPublish, request.topic());
}

template <typename Request>
absl::Status AuthorizeConsumer(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return NeedForCall(context, AccessKind::kSubscribe, request.topic());
}

// For calls that delete what both producers and consumers rely on.
template <typename Request>
absl::Status AuthorizeTopicOwner(const FilterContext& context, Request& request) {
  absl::Status status = AuthorizeProducer(context, request);
  return status.ok() ? NeedForCall(context, AccessKind::kSubscribe, request.topic()) : status;
}

absl::Status Authorize(const FilterContext& context, messaging1::DescribeTopicRequest& request) {
  return NeedForCall(context, AccessKind::kDescribeTopic, request.topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::FetchRequest& request) {
  return NeedForCall(context, AccessKind::kSubscribe, request.topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::WorkRequest& request) {
  return request.has_open() ? NeedForStream(context, AccessKind::kPool, request.open().pool()) : absl::OkStatus();
}

template <typename Request>
absl::Status AuthorizePoolUse(const FilterContext& context, Request& request) {
  return NeedForCall(context, AccessKind::kPool, request.pool());
}

template <typename Request>
absl::Status AuthorizePoolChange(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return AuthorizePoolUse(context, request);
}

constexpr OperationFilter kMessagingFilters[] = {
    {"/troupe.messaging.v1.PubSubService/Publish", FilterWith<messaging1::PublishRequest, Authorize>},
    {"/troupe.messaging.v1.PubSubService/PublishAcked", FilterWith<messaging1::PublishAckedRequest, Authorize>},
    {"/troupe.messaging.v1.PubSubService/Subscribe", FilterWith<messaging1::SubscribeRequest, Authorize>},
    {"/troupe.messaging.v1.DurableTopicService/CreateTopic",
     FilterWith<messaging1::CreateTopicRequest, AuthorizeProducer>},
    {"/troupe.messaging.v1.DurableTopicService/UpdateTopic",
     FilterWith<messaging1::UpdateTopicRequest, AuthorizeTopicOwner>},
    {"/troupe.messaging.v1.DurableTopicService/DeleteTopic",
     FilterWith<messaging1::DeleteTopicRequest, AuthorizeTopicOwner>},
    {"/troupe.messaging.v1.DurableTopicService/DescribeTopic", FilterWith<messaging1::DescribeTopicRequest, Authorize>},
    {"/troupe.messaging.v1.DurableTopicService/Append", FilterWith<messaging1::AppendRequest, AuthorizeProducer>},
    {"/troupe.messaging.v1.DurableTopicService/Fetch", FilterWith<messaging1::FetchRequest, Authorize>},
    {"/troupe.messaging.v1.DurableTopicService/CommitCursor",
     FilterWith<messaging1::CommitCursorRequest, AuthorizeConsumer>},
    {"/troupe.messaging.v1.DurableTopicService/DeleteConsumer",
     FilterWith<messaging1::DeleteConsumerRequest, AuthorizeConsumer>},
    {"/troupe.messaging.v1.WorkerPoolService/Submit", FilterWith<messaging1::SubmitRequest, AuthorizePoolUse>},
    {"/troupe.messaging.v1.WorkerPoolService/Work", FilterWith<messaging1::WorkRequest, Authorize>},
    {"/troupe.messaging.v1.StatePoolService/CreateStatePool",
     FilterWith<messaging1::CreateStatePoolRequest, AuthorizePoolChange>},
    {"/troupe.messaging.v1.StatePoolService/SetStatePoolQuota",
     FilterWith<messaging1::SetStatePoolQuotaRequest, AuthorizePoolChange>},
    {"/troupe.messaging.v1.StatePoolService/DeleteStatePool",
     FilterWith<messaging1::DeleteStatePoolRequest, AuthorizePoolChange>},
    {"/troupe.messaging.v1.StatePoolService/GetState", FilterWith<messaging1::GetStateRequest, AuthorizePoolUse>},
    {"/troupe.messaging.v1.StatePoolService/UpdateState",
     FilterWith<messaging1::UpdateStateRequest, AuthorizePoolChange>},
    {"/troupe.messaging.v1.StatePoolService/WatchState", FilterWith<messaging1::GetStateRequest, AuthorizePoolUse>},
};

}  // namespace

std::span<const OperationFilter> MessagingFilters() { return kMessagingFilters; }

}  // namespace troupe
