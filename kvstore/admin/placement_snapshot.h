// What one node sees of the cluster at one moment. The reports on placement and replication are pure functions of it.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

struct PlacementSnapshot {
  // A live gossip member that is not in the map.
  struct Joining {
    std::string name;
    bool storage = true;  // unless the node has said otherwise
  };

  ClusterMap map;  // empty if the node has none yet
  NodeConditions conditions;
  std::set<uint32_t> unwritable;  // the nodes that have lost files, or have no space at all
  std::vector<Joining> joining;
  bool newer_map_exists = false;
  // What the leaders report; nothing for a group that did not answer.
  std::vector<std::optional<ShardState>> shards;
  std::optional<ShardState> map_group;
  std::set<ShardId> stalled;  // the groups whose leaders cannot commit or apply
};

// The confirmed members. Just after an upgrade is finalized there are none, and the target stands in for them.
inline const std::vector<raft::ReplicaId>& KnownMembers(const ClusterMap::Group& group) {
  return group.members.empty() ? group.target : group.members;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_
