// The operations of an update on the document of a state pool. Read next: pool_layout.h.
#ifndef TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_
#define TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_

#include "absl/status/status.h"
#include "durable/messaging/pool_tree.h"
#include "troupe/messaging/v1/state_pools.pb.h"

namespace troupe {

// Applies the request's operations, and adds their sums to `response`.
absl::Status UpdateJsonDocument(PoolTree& tree, const messaging::v1::UpdateStateRequest& request,
                                messaging::v1::UpdateStateResponse& response);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_
