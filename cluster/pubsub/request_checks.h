// The limits of pub/sub requests. Errors carry a CallError.
#ifndef TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
#define TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "cluster/app/call_error.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

// Each also clears what a client may not set, and unknown fields. A message without a valid traceparent gets the
// thread's.
absl::Status Sanitize(messaging::v1::PublishRequest& request);
absl::Status Sanitize(messaging::v1::PublishAckedRequest& request);
absl::Status Sanitize(messaging::v1::SubscribeRequest::Open& open);

// Like Undelivered, but the text says nothing about a message, since a subscriber has sent none.
absl::Status SubscriptionFailure(CallError::Reason reason, absl::string_view text);

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
