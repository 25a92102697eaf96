// The start of a node that has no usable cluster map, as at its first start with --join: it waits for its cluster, and
// explains what it is waiting for.
#ifndef TROUPE_SERVER_NODE_AWAIT_JOIN_H_
#define TROUPE_SERVER_NODE_AWAIT_JOIN_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "server/node/node.h"

namespace troupe {

// The subject of the warning that the node is on loopback, while its seeds or peers are on other machines.
inline constexpr char kLoopbackSubject[] = "loopback";
// Adds that warning to the problem of a node that waits. The usual remedies would not help such a node.
Problem WithLoopbackWarning(Problem waiting, const Problem& warning);

// The error for clients of a node that is in no cluster yet, or whose cluster does not serve yet.
absl::Status WaitingError(cluster::v1::NodeInfo node, const std::string& cluster_id, const Problem& problem);

// Blocks until the node is ready, or until `abort` returns an error. Once the join is overdue, calls `report`
// repeatedly with the error for clients: kUnavailable, with a GetStatusResponse in its details.
absl::Status AwaitJoin(TroupeNode& node, const NodeFacts& facts, absl::FunctionRef<void(const absl::Status&)> report,
                       absl::FunctionRef<absl::Status()> abort);

}  // namespace troupe

#endif  // TROUPE_SERVER_NODE_AWAIT_JOIN_H_
