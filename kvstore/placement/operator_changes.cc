#include "kvstore/placement/operator_changes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/placement/split_policy.h"

namespace troupe {
namespace {

constexpr size_t kMaxOriginBytes = 64;

using MapNodeState = ClusterMap::NodeState;

// The nodes of this name that are not removed, the oldest first.
std::vector<ClusterMap::Node*> NodesNamed(ClusterMap& map, const std::string& name) {
  std::vector<ClusterMap::Node*> nodes;
  for (ClusterMap::Node& node : map.nodes) {
    if (node.name == name && node.state != MapNodeState::kRemoved) nodes.push_back(&node);
  }
  return nodes;
}

absl::Status NoSuchNode(const ClusterMap& map, const std::string& name) {
  if (std::ranges::count(map.nodes, name, &ClusterMap::Node::name) > 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", name, " has left the cluster; to add it again, start it with an empty --data-dir"));
  }
  return absl::NotFoundError(absl::StrCat("the cluster has no node ", absl::CHexEscape(name.substr(0, 100)),
                                          "; `troupe rebalance` lists the nodes"));
}

absl::Status CheckCanSpare(const ClusterMap& map, const NodeConditions& conditions, const std::string& name) {
  const auto others = static_cast<size_t>(std::ranges::count_if(map.nodes, [&](const ClusterMap::Node& node) {
    return node.name != name && node.Stores() && conditions.IsUp(node.number);
  }));
  const auto is_there = [&](raft::ReplicaId replica) { return map.Find(NodeOf(replica))->name == name; };
  for (const auto& [shard, group] : map.groups) {
    if (std::ranges::none_of(group.Replicas(), is_there)) continue;
    if (!conditions.HasQuorum(group)) {
      return absl::FailedPreconditionError(
          absl::StrCat("shard ", shard, " has no quorum, so its replica on ", name,
                       " cannot move; start the missing nodes, or if they are lost, use `troupe-node recover`"));
    }
    const size_t needed = shard == kMapShard ? 1 : std::min<size_t>(group.target.size(), map.replication_factor);
    if (others >= needed) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "without ", name, ", only ", others, " live storage ", others == 1 ? "node" : "nodes",
        " would remain for a replication factor of ", map.replication_factor, "; add a node first",
        needed > 1 ? absl::StrCat(", or lower it with `troupe rebalance --replicas=", needed - 2, "`") : ""));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status SetDraining(ClusterMap& map, const std::string& name, bool draining) {
  const std::vector<ClusterMap::Node*> nodes = NodesNamed(map, name);
  if (nodes.empty()) return NoSuchNode(map, name);
  if (nodes.back()->state == MapNodeState::kDecommissioning) {
    return absl::FailedPreconditionError(absl::StrCat("node ", name, " is being decommissioned; `troupe decommission ",
                                                      name, " --cancel` makes it active again"));
  }
  for (ClusterMap::Node* node : nodes) {
    if (node->state == MapNodeState::kDecommissioning) continue;
    node->state = draining ? MapNodeState::kDraining : MapNodeState::kActive;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Decommission(ClusterMap& map, const NodeConditions& conditions, const std::string& name) {
  const std::vector<ClusterMap::Node*> nodes = NodesNamed(map, name);
  if (nodes.empty()) {
    const auto removed = std::ranges::find(map.nodes.rbegin(), map.nodes.rend(), name, &ClusterMap::Node::name);
    if (removed == map.nodes.rend()) return NoSuchNode(map, name);
    return removed->id;
  }
  const auto is_leaving = [](const ClusterMap::Node* node) { return node->state == MapNodeState::kDecommissioning; };
  if (!std::ranges::all_of(nodes, is_leaving)) {
    if (absl::Status spare = CheckCanSpare(map, conditions, name); !spare.ok()) return spare;
  }
  for (ClusterMap::Node* node : nodes) node->state = MapNodeState::kDecommissioning;
  const auto weight = [&](const ClusterMap::Node* node) { return std::pair(map.HasReplicas(*node), node->number); };
  return std::ranges::max(nodes, {}, weight)->id;
}

absl::Status CancelDecommission(ClusterMap& map, const std::string& name) {
  const std::vector<ClusterMap::Node*> nodes = NodesNamed(map, name);
  if (nodes.empty()) return NoSuchNode(map, name);
  for (ClusterMap::Node* node : nodes) {
    if (node->state == MapNodeState::kDecommissioning) node->state = MapNodeState::kActive;
  }
  return absl::OkStatus();
}

absl::Status SetReplicationFactor(ClusterMap& map, uint32_t replicas) {
  if (replicas != 1 && replicas != 3 && replicas != 5) {
    return absl::InvalidArgumentError(absl::StrCat("the replication factor is 1, 3 or 5, not ", replicas));
  }
  map.replication_factor = replicas;
  return absl::OkStatus();
}

absl::Status SetWantedShards(ClusterMap& map, uint32_t shards) {
  const ShardMap present = map.shard_map();
  const bool splitting = map.SplittingShard().has_value();
  if (std::cmp_less(shards, present.size())) {
    return absl::InvalidArgumentError(absl::StrCat("shards cannot be merged, and the cluster has ", present.size(),
                                                   "; choose ", present.size(),
                                                   " or more, or restore a backup into a new cluster"));
  }
  if (std::cmp_greater(shards, present.max_size())) {
    return absl::InvalidArgumentError(absl::StrCat("this cluster can have at most ", present.max_size(),
                                                   " shards, the last doubling of its initial ", present.founding(),
                                                   " within ", kBuckets, "; choose a lower number"));
  }
  if (std::cmp_equal(shards, present.size())) {
    map.wanted_shards = std::min(map.wanted_shards, present.size());
    if (splitting) map.split_phase = ClusterMap::SplitPhase::kWithdrawing;
    return absl::OkStatus();
  }
  map.founding_shards = present.founding();
  map.wanted_shards = static_cast<int>(shards);
  if (!splitting) map.split_phase = ClusterMap::SplitPhase::kNotOrdered;
  return absl::OkStatus();
}

absl::Status SetRestoring(ClusterMap& map, bool restoring, const std::string& origin) {
  // Nodes send the origin in a header.
  if (origin.size() > kMaxOriginBytes || !std::ranges::all_of(origin, absl::ascii_isxdigit)) {
    return absl::InvalidArgumentError("restored_from must be the ID of a cluster, in hexadecimal digits");
  }
  absl::Status ready = RequireVersion(map.version, kRestoreGuardVersion, "closing a cluster for a restore");
  if (!ready.ok()) return ready;
  map.restoring = restoring;
  if (!origin.empty()) map.origin = origin;
  return absl::OkStatus();
}

absl::Status RaiseNumberFloor(ClusterMap& map, uint64_t floor) {
  // The numbers above the floor must not overflow.
  if (floor > uint64_t{1} << 62) return absl::InvalidArgumentError("number_floor is at most 2^62");
  absl::Status ready = RequireVersion(map.version, kNumberFloorVersion, "raising the numbers of actors");
  if (ready.ok()) map.number_floor = std::max(map.number_floor, floor);
  return ready;
}

void SetAutoSplit(ClusterMap& map, bool on) {
  if (std::exchange(map.auto_split, on) != on) map.planned_shards = 0;
}

void PlanForBytes(ClusterMap& map, uint64_t bytes, uint32_t max_shards) {
  if (!map.auto_split || map.paused) return;
  int needed = ShardsForBytes(ShardMap::Founding(map.shard_map().founding()), bytes);
  while (max_shards != 0 && static_cast<uint32_t>(needed) > max_shards) needed /= 2;
  if (needed > map.ShardsPlanned()) map.planned_shards = needed;
}

absl::Status OrderPlannedSplit(ClusterMap& map) {
  const bool due = map.planned_shards > map.shards() && map.ShardsWanted() == map.shards() && !map.SplittingShard();
  return due ? SetWantedShards(map, map.shards() + 1) : absl::OkStatus();
}

void RaiseVersion(ClusterMap& map, uint32_t version) {
  // A stored map of version 5 does not record the groups' actual members, so each group has to confirm its target.
  if (map.version < kScaleOutVersion) {
    for (auto& [shard, group] : map.groups) {
      group.epoch = map.epoch + 1;
      group.members.clear();
      for (const ClusterMap::Node& node : map.nodes) {
        const bool may_be_member = node.displaced != raft::kNobody && group.ReplicaOn(node.number) == raft::kNobody;
        if (may_be_member) group.leaving.push_back(node.displaced);
      }
    }
    for (ClusterMap::Node& node : map.nodes) node.displaced = raft::kNobody;
    map.last_node_number = map.nodes.back().number;
  }
  map.version = version;
}

}  // namespace troupe
