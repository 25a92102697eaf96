#include "kvstore/placement/node_conditions.h"

#include <algorithm>
#include <string_view>

namespace troupe {
namespace {

constexpr Duration kMoveStallsAfter = absl::Seconds(10);

// `member` is gossip's entry for the node's name; null if it has none.
Liveness LivenessOf(const ClusterMap::Node& node, const swim::Member* member, const NodeObservations& observed) {
  const bool known = member != nullptr && member->node.id == node.id;
  if (known && member->state == swim::State::kAlive) return Liveness::kUp;
  if (known && member->state == swim::State::kSuspect) return Liveness::kDown;
  if (observed.heard.contains(node.number)) return Liveness::kDown;
  const Duration down = observed.now - std::max(observed.watching_since, member != nullptr ? member->since : Instant());
  if (down >= observed.replace_after) return Liveness::kFailed;
  return down >= kMoveStallsAfter ? Liveness::kStalled : Liveness::kDown;
}

// For a node that gossip reports alive.
Liveness LivenessByProfile(const ClusterMap::Node& node, const ClusterMap& map, const NodeObservations& observed) {
  if (!observed.supported_versions.has_value()) return Liveness::kUp;
  const auto supported = observed.supported_versions->find(node.id);
  // A restarted node may have other settings than the map says, so it gets no replica until it has sent them.
  if (supported == observed.supported_versions->end()) return Liveness::kDown;
  // A node that missed the upgrade cannot read the map.
  return supported->second < map.version ? Liveness::kStalled : Liveness::kUp;
}

// A removed directory that is started by mistake is alive for a moment, until it learns the map.
bool TakesItsName(const swim::Member& member, const ClusterMap& map) {
  const ClusterMap::Node* node = map.Find(member.node.id);
  return member.state == swim::State::kAlive && (node == nullptr || node->state != ClusterMap::NodeState::kRemoved);
}

}  // namespace

bool NodeConditions::HasQuorum(const ClusterMap::Group& group) const {
  const auto mostly_up = [this](const std::vector<raft::ReplicaId>& voters) {
    const auto up = std::ranges::count_if(voters, [this](raft::ReplicaId voter) { return IsUp(NodeOf(voter)); });
    return static_cast<size_t>(up) > voters.size() / 2;
  };
  return mostly_up(group.members) || mostly_up(group.target);
}

NodeConditions ConditionsOf(const ClusterMap& map, const NodeObservations& observed) {
  std::map<std::string_view, const swim::Member*> by_name;
  for (const swim::Member& member : observed.members) by_name[member.node.name] = &member;
  std::set<uint32_t> holders;
  for (const auto& [shard, group] : map.groups) {
    for (const raft::ReplicaId replica : group.target) holders.insert(NodeOf(replica));
  }
  NodeConditions conditions{
      .full_disks = observed.full_disks, .unfit = observed.unfit, .split_lacks_space = observed.split_lacks_space};
  size_t counted = 0;
  std::vector<uint32_t> down;
  for (const ClusterMap::Node& node : map.nodes) {
    const swim::Member* member = by_name[node.name];
    const bool superseded = member != nullptr && member->node.id != node.id && TakesItsName(*member, map);
    const Liveness liveness = superseded ? Liveness::kFailed : LivenessOf(node, member, observed);
    conditions.liveness[node.number] = liveness;
    if (liveness == Liveness::kUp) {
      conditions.liveness[node.number] = LivenessByProfile(node, map, observed);
      counted += node.Stores() || holders.contains(node.number);
      if (observed.space.contains(node.number)) conditions.space[node.number] = observed.space.at(node.number);
    } else if (!superseded && holders.contains(node.number)) {
      ++counted;
      down.push_back(node.number);
    }
  }
  conditions.shard_sizes = TypicalSizes(conditions.space);
  conditions.mass_failure = down.size() > (counted + 2) / 3;
  if (!conditions.mass_failure) return conditions;
  for (const uint32_t node : down) conditions.liveness[node] = std::min(conditions.liveness[node], Liveness::kStalled);
  return conditions;
}

}  // namespace troupe
