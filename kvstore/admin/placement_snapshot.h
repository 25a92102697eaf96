// What one node sees of the cluster at one moment. The reports on placement and replication are pure functions of it.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/node_conditions.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

// Every live shard, with what its leader reports; nothing for one that did not answer.
using StatesByShard = std::map<ShardId, std::optional<ShardState>>;

// `states` has an element for each shard of `shards`, or of an earlier map if a shard has split since.
inline StatesByShard IndexByShard(const ShardMap& shards, const std::vector<std::optional<ShardState>>& states) {
  const ShardMap asked = ShardMap::FromCounts(shards.founding(), std::ssize(states)).value_or(shards);
  StatesByShard indexed;
  for (const ShardId shard : asked.shards()) indexed.try_emplace(shard);
  for (const std::optional<ShardState>& state : states) {
    if (state.has_value() && asked.IsLive(state->shard)) indexed[state->shard] = state;
  }
  return indexed;
}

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
  // The members that gossip takes for alive, but that did not answer for this snapshot. They are down in `conditions`.
  std::vector<swim::Node> silent;
  bool newer_map_exists = false;
  StatesByShard shards;  // during a split, `map` may be ahead of these or behind them
  std::optional<ShardState> map_group;
  std::set<ShardId> stalled;  // the groups whose leaders cannot commit or apply
  // The shards that a split was creating or retiring when they reported. Their replicas divide one by one.
  std::set<ShardId> dividing;
  // These two are known only while automatic splits are planned.
  bool mixed_releases = false;     // among the storage nodes
  bool backup_or_restore = false;  // whether one is running; observed only while a split is planned
};

// The confirmed members. Just after a cluster was raised from version 5 there are none, and the target stands in for
// them.
inline const std::vector<raft::ReplicaId>& KnownMembers(const ClusterMap::Group& group) {
  return group.members.empty() ? group.target : group.members;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_SNAPSHOT_H_
