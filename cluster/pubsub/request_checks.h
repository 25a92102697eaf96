// The limits of pub/sub requests. Errors carry a CallError.
#ifndef TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
#define TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cluster/app/call_error.h"
#include "cluster/pubsub/message_run.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

// Consecutive messages of a request with the same topic and recipient.
struct TopicRun {
  std::string topic;
  std::string to;
  SharedRun messages;
};

// Each also clears what a client may not set, and unknown fields. A message without a valid traceparent gets the
// thread's.
absl::StatusOr<std::vector<TopicRun>> SanitizedRunsOf(std::string_view publish_request);
absl::Status Sanitize(messaging::v1::PublishAckedRequest& request);
absl::Status Sanitize(messaging::v1::SubscribeRequest::Open& open);

// Like Undelivered, but the text says nothing about a message, since a subscriber has sent none.
absl::Status SubscriptionFailure(CallError::Reason reason, absl::string_view text);

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
