// The first start of a node with --join: it waits for its cluster, and explains what it is waiting for.
#ifndef TROUPE_APPS_NODE_AWAIT_JOIN_H_
#define TROUPE_APPS_NODE_AWAIT_JOIN_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "apps/node/node.h"

namespace troupe {

// Blocks until the node is ready, or until `abort` returns an error. Once the join is overdue, calls `report`
// repeatedly with the error for clients: kUnavailable, with a GetStatusResponse in its details.
absl::Status AwaitJoin(TroupeNode& node, const NodeFacts& facts, absl::FunctionRef<void(const absl::Status&)> report,
                       absl::FunctionRef<absl::Status()> abort);

}  // namespace troupe

#endif  // TROUPE_APPS_NODE_AWAIT_JOIN_H_
