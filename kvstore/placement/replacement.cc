#include "kvstore/placement/replacement.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// Whether every group has a quorum of in-sync voters on other nodes.
bool CanSpare(const ClusterMap::Node& node, const GroupStates& groups) {
  return std::ranges::all_of(groups, [&](const std::optional<ShardState>& group) {
    if (!group.has_value()) return false;
    const auto remains = [&](const CopyState& each) { return each.voter && each.ready && each.node != node.number; };
    return std::ranges::count_if(group->copies, remains) > std::ranges::count_if(group->copies, &CopyState::voter) / 2;
  });
}

// A leader reports a replica until its removal is committed.
bool RemovedEverywhere(const ClusterMap::Node& node, const GroupStates& groups) {
  return std::ranges::all_of(groups, [&](const std::optional<ShardState>& group) {
    return group.has_value() && std::ranges::count(group->copies, node.number, &CopyState::node) == 0;
  });
}

// The newest node of a name is never retired: nothing in the map could tell it from one that has just joined.
bool AwaitsRetirement(const ClusterMap& map, const ClusterMap::Node& node) {
  return node.displaced != raft::kNobody && map.SuccessorOf(node) != nullptr;
}

bool IsLive(const ClusterMap::Node& node, const std::vector<LiveNode>& live) {
  return std::ranges::count(live, node.id, &LiveNode::id) > 0;
}

// A returning node keeps its replica ID, which is safe because it also kept its log and votes.
void Displace(uint32_t number, ClusterMap::Node& successor, ClusterMap& map) {
  ClusterMap::Node& displaced = *std::ranges::find(map.nodes, number, &ClusterMap::Node::number);
  raft::ReplicaId id = std::exchange(successor.displaced, raft::kNobody);
  if (id == raft::kNobody) id = map.NewReplicaId(successor.number);
  for (auto& [shard, group] : map.groups) {
    for (raft::ReplicaId& replica : group.target) {
      if (NodeOf(replica) == number) displaced.displaced = std::exchange(replica, id);
    }
    group = LegacyGroup(shard, group.target);
  }
}

}  // namespace

const ClusterMap::Node* NodeToReplace(const ClusterMap& map, const ClusterMap::Node& node) {
  if (map.HasReplicas(node) || map.IsRemoved(node)) return nullptr;
  const auto holder = std::ranges::find_if(
      map.nodes, [&](const ClusterMap::Node& other) { return other.name == node.name && map.HasReplicas(other); });
  return holder == map.nodes.end() ? nullptr : &*holder;
}

bool ReplacementPending(const ClusterMap& map, const std::vector<LiveNode>& live) {
  return std::ranges::any_of(map.nodes, [&](const ClusterMap::Node& node) {
    return AwaitsRetirement(map, node) || (IsLive(node, live) && NodeToReplace(map, node) != nullptr);
  });
}

ClusterMap PlanReplacements(ClusterMap map, const std::vector<LiveNode>& live, const GroupStates& groups) {
  for (ClusterMap::Node& node : map.nodes) {
    if (AwaitsRetirement(map, node) && RemovedEverywhere(node, groups)) node.displaced = raft::kNobody;
  }
  for (ClusterMap::Node& node : map.nodes) {
    const ClusterMap::Node* previous = IsLive(node, live) ? NodeToReplace(map, node) : nullptr;
    if (previous != nullptr && CanSpare(*previous, groups)) Displace(previous->number, node, map);
  }
  return map;
}

}  // namespace troupe
