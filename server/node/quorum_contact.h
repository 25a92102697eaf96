// Whether a node is in contact with its cluster, as the heartbeats between nodes show.
#ifndef TROUPE_SERVER_NODE_QUORUM_CONTACT_H_
#define TROUPE_SERVER_NODE_QUORUM_CONTACT_H_

#include <cstdint>
#include <string_view>

#include "actor/base/time.h"

namespace troupe {

class Beats;
struct ClusterMap;

// With how many shards the node is in contact. It is so with a shard if it hears the leader, or the nodes of a quorum
// of the replicas. So an election, a slow disk and a quiescent shard make no difference.
enum class QuorumContact : uint8_t { kNone, kLessThanHalf, kAtLeastHalf };

QuorumContact MeasureQuorumContact(const ClusterMap& map, std::string_view node_id, const Beats& beats, Instant now);

}  // namespace troupe

#endif  // TROUPE_SERVER_NODE_QUORUM_CONTACT_H_
