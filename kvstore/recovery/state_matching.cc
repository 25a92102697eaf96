#include "kvstore/recovery/state_matching.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "kvstore/keyspace/shard_map.h"

namespace troupe::recovery {
namespace {

bool IsStandby(const ClusterMap& map, raft::ReplicaId replica) {
  return std::ranges::any_of(map.groups, [&](const auto& entry) { return entry.second.standby == replica; });
}

// The node's replica, if the state is complete and shows it as a member that is to stay. Otherwise kNobody.
raft::ReplicaId StayingReplica(const RecoveryReport::State& state, uint32_t node, const ClusterMap& map) {
  if (!state.damage().empty()) return raft::kNobody;
  for (const auto* members : {&state.voters(), &state.learners()}) {
    for (const uint64_t id : *members) {
      const bool stays =
          state.target().empty() || std::ranges::count(state.target(), id) > 0 || IsStandby(map, raft::ReplicaId(id));
      if (stays && NodeOf(raft::ReplicaId(id)) == node) return raft::ReplicaId(id);
    }
  }
  return raft::kNobody;
}

}  // namespace

MatchedStates MatchStates(const RecoveryReport& report, const ClusterMap& map) {
  const ClusterMap::Node* node = map.Find(report.node_id());
  if (node == nullptr) return {};
  const ShardMap shards = ShardMap::Founding(map.shard_map().founding());
  std::map<ShardId, std::vector<MatchedState>> by_shard;
  size_t empty_states = 0;
  for (const RecoveryReport::State& state : report.states()) {
    if (state.is_map() || state.index() == 0) continue;
    const raft::ReplicaId replica = StayingReplica(state, node->number, map);
    const ShardId shard = shards.ShardOfSlot(static_cast<uint16_t>(state.first_slot()));
    if (state.shard() != 0) {
      by_shard[static_cast<ShardId>(state.shard())].push_back({&state, replica});
    } else if (state.rows() == 0) {
      if (replica != raft::kNobody) ++empty_states;
    } else if (state.last_slot() <= shards.RangeOf(shard).last) {
      by_shard[shard].push_back({&state, replica});
    }
  }

  MatchedStates matched;
  const auto rank = [](const MatchedState& each) {
    return std::tuple(each.replica != raft::kNobody, each.state->term(), each.state->index());
  };
  for (const auto& [shard, states] : by_shard) {
    const MatchedState& newest = *std::ranges::max_element(states, {}, rank);
    const raft::ReplicaId replica = newest.replica;
    if ((states.size() > 1 && report.format() < kSplitVersion) || replica == raft::kNobody) continue;
    const ClusterMap::Group* group = map.GroupFor(shard);
    const bool leaving = group != nullptr && map.Knows(replica) && std::ranges::count(group->target, replica) == 0 &&
                         replica != group->standby;
    if (!leaving) matched.usable[shard] = newest;
  }
  for (const auto& [shard, group] : map.groups) {
    const bool held = shards.IsLive(shard) && group.ReplicaOn(node->number) != raft::kNobody;
    if (held && !by_shard.contains(shard)) matched.empty.insert(shard);
  }
  if (matched.empty.size() != empty_states) matched.empty.clear();
  return matched;
}

}  // namespace troupe::recovery
