// The limits of pub/sub requests. Errors carry a CallError.
#ifndef TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
#define TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_

#include "absl/status/status.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

// Each also clears what a client may not set, and unknown fields. A message without a valid traceparent gets the
// thread's.
absl::Status Sanitize(messaging::v1::PublishRequest& request);
absl::Status Sanitize(messaging::v1::PublishAckedRequest& request);
absl::Status Sanitize(messaging::v1::SubscribeRequest::Open& open);

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_REQUEST_CHECKS_H_
