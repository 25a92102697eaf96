// Which nodes a cluster has had, and on which of them the copies of each shard belong. The front door of
// kvstore/placement.
//
// The map is one row in the state of the map group, a Raft group of its own beside the shards. It changes by compare
// and swap, and the version of the row is its epoch. The map says what is wanted: a shard's own log is the truth about
// its members, and its leader brings them to the map, one change at a time.
//
// Read next: planner.h (which map is wanted), placement.h (the actor that does all this).
#ifndef TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_
#define TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/storage/copy.h"

namespace troupe {

struct ClusterMap {
  struct Node {
    uint32_t number = 0;  // never given again
    std::string id;       // a node whose disk was wiped is another node
    std::string name;
    // The ID of this node's replicas, while their places belong to another node of its name and it may still return.
    raft::ReplicaId displaced;
    bool operator==(const Node&) const = default;
  };

  uint64_t epoch = 0;
  std::vector<Node> nodes;
  // The replicas of each group, the founding one first: from its configuration every log begins.
  std::map<ShardId, std::vector<raft::ReplicaId>> copies;

  const Node* Find(uint32_t number) const;
  // The newest node of the same name, which has taken this one's place; null if there is none.
  const Node* SuccessorOf(const Node& node) const;
  // Whether the map wants any replica on this node.
  bool HasReplicas(const Node& node) const;
  // Whether another node has taken this one's place for good.
  bool IsReplaced(const Node& node) const;
  const Node* Find(std::string_view id) const;
  // The replica that should lead, so that the nodes share the work.
  raft::ReplicaId PreferredLeader(ShardId shard) const;
  bool operator==(const ClusterMap&) const = default;
};

// The epoch is not part of the row.
std::string EncodeClusterMap(const ClusterMap& map);
absl::StatusOr<ClusterMap> DecodeClusterMap(std::string_view row, uint64_t epoch);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_
