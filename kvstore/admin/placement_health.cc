#include "kvstore/admin/placement_health.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/admin/placement_remedies.h"
#include "kvstore/placement/standby_planner.h"

namespace troupe {
namespace {

struct VoterCounts {
  size_t voters = 0;
  size_t in_sync = 0;
  size_t unwritable = 0;  // of those in sync

  size_t MayFail() const { return in_sync - std::min(in_sync, unwritable + voters / 2 + 1); }
};

size_t CountStorageNodes(const PlacementSnapshot& snapshot) {
  std::set<std::string_view> names;  // a node that changes its directory is in the map twice
  for (const ClusterMap::Node& node : snapshot.map.nodes) {
    if (node.Stores() && (snapshot.conditions.IsUp(node.number) || snapshot.map.HasReplicas(node))) {
      names.insert(node.name);
    }
  }
  for (const PlacementSnapshot::Joining& node : snapshot.joining) {
    if (node.storage) names.insert(node.name);
  }
  return names.size();
}

// Groups have an odd number of replicas.
size_t ReachableReplicas(size_t factor, size_t nodes) {
  return nodes == 0 ? 1 : std::min(factor, nodes % 2 == 1 ? nodes : nodes - 1);
}

VoterCounts CountVoters(const PlacementSnapshot& snapshot, ShardId shard, const std::optional<ShardState>& state,
                        size_t wanted) {
  const NodeConditions& conditions = snapshot.conditions;
  const ClusterMap::Group* group = snapshot.map.GroupFor(shard);
  VoterCounts counts;
  if (!state.has_value()) {
    if (group == nullptr) return counts;
    for (const raft::ReplicaId member : KnownMembers(*group)) {
      ++counts.voters;
      counts.in_sync += conditions.IsUp(NodeOf(member));
    }
    return counts;
  }
  // A step of a move keeps the quorum that the group had. A group that is still growing has not had one yet.
  const bool has_grown = group != nullptr && group->members.size() >= wanted;
  // Followers divide a moment after their leader. The controller ends that within seconds, if it can write the map.
  const ClusterMap::Group* map_group = snapshot.map.GroupFor(kMapShard);
  const bool dividing = snapshot.dividing.contains(shard) && map_group != nullptr && conditions.HasQuorum(*map_group);
  for (const CopyState& replica : state->copies) {
    if (!replica.voter) continue;
    const bool may_yet_divide = dividing && replica.split == split::CopyStatus::kCopied && !replica.needs_snapshot;
    const bool counts_as_ready = replica.ready || (replica.in_sync && has_grown) || may_yet_divide;
    ++counts.voters;
    // A leader calls a replica ready for a while after its node has stopped. Only the nodes of a map have a liveness.
    const bool is_up = snapshot.map.nodes.empty() || conditions.IsUp(replica.node);
    const bool in_sync = counts_as_ready && is_up;
    counts.in_sync += in_sync;
    // A full disk still takes deletes. But a quorum that needs it takes no new data, and can soon have no space at all.
    const bool is_full = conditions.full_disks.contains(replica.node);
    counts.unwritable += in_sync && (is_full || snapshot.unwritable.contains(replica.node));
  }
  return counts;
}

bool StandbyIsInSync(const PlacementSnapshot& snapshot, const ClusterMap::Group& group,
                     const std::optional<ShardState>& state) {
  const uint32_t node = NodeOf(group.standby);
  if (!snapshot.conditions.IsUp(node)) return false;
  if (!state.has_value()) return true;  // as for voters, only the node's liveness is known then
  return std::ranges::any_of(state->copies, [&](const CopyState& each) { return each.node == node && each.ready; });
}

void AssessMapGroup(const PlacementSnapshot& snapshot, ReplicationHealth& health) {
  const ClusterMap::Group* group = snapshot.map.GroupFor(kMapShard);
  if (group == nullptr) return;
  // Its growth from three replicas to five is routine, unless the shards have five as well.
  const size_t wanted =
      ReachableReplicas(std::max(snapshot.map.replication_factor, kDefaultReplicationFactor), health.storage_nodes);
  const VoterCounts counts = CountVoters(snapshot, kMapShard, snapshot.map_group, wanted);
  health.map_group_under_replicated = counts.in_sync < wanted;
  // Reads and writes go on without the map group. But until it has grown, losing a node can lose the map for good.
  if (KnownMembers(*group).size() < wanted) health.nodes_may_fail = std::min(health.nodes_may_fail, counts.MayFail());
}

// All nodes are alive then, so nothing else would tell why no election succeeds.
std::optional<Problem> LostReplicasProblem(const PlacementSnapshot& snapshot) {
  std::set<std::string> nodes;
  std::vector<ShardId> shards;
  for (const auto& [shard, state] : snapshot.shards) {
    std::set<std::string> replaced = ReplacedMembersOf(snapshot, shard);
    if (state.has_value() || replaced.empty()) continue;
    nodes.merge(replaced);
    shards.push_back(shard);
  }
  if (shards.empty()) return std::nullopt;
  return Problem{.summary = absl::StrCat(
                     "the replicas on ", absl::StrJoin(nodes, ", "), " are lost with ",
                     nodes.size() == 1 ? "its previous data directory" : "their previous data directories", ", and ",
                     shards.size(), " of ", snapshot.shards.size(), " shards have no quorum without them"),
                 .remedy = NoLeaderRemedy(snapshot, shards.front())};
}

}  // namespace

ReplicationHealth AssessReplication(const PlacementSnapshot& snapshot) {
  const size_t factor = snapshot.map.replication_factor;
  ReplicationHealth health{.storage_nodes = CountStorageNodes(snapshot)};
  health.wanted_replicas = ReachableReplicas(factor, health.storage_nodes);
  const size_t reachable = health.wanted_replicas;
  for (const auto& [shard, state] : snapshot.shards) {
    const bool first = shard == snapshot.shards.begin()->first;
    const ClusterMap::Group* group = snapshot.map.GroupFor(shard);
    // A shard does not shrink because nodes are leaving.
    const size_t wanted = std::max(reachable, group == nullptr ? 0 : std::min(factor, group->target.size()));
    const VoterCounts counts = CountVoters(snapshot, shard, state, wanted);
    const bool serves = state.has_value() && !snapshot.stalled.contains(shard);
    const size_t may_fail = serves ? counts.MayFail() : 0;
    const bool wants_standby =
        wanted == 1 && group != nullptr && health.storage_nodes > 1 && KeepsStandbys(snapshot.map);
    const bool lacks_standby = wants_standby && !StandbyIsInSync(snapshot, *group, state);
    health.wanted_replicas = std::max(health.wanted_replicas, wanted + (wants_standby ? 1 : 0));
    health.serving_shards += serves;
    health.fewest_voters = first ? counts.voters : std::min(health.fewest_voters, counts.voters);
    health.nodes_may_fail = first ? may_fail : std::min(health.nodes_may_fail, may_fail);
    if (counts.in_sync < wanted || lacks_standby) health.under_replicated.push_back(shard);
  }
  AssessMapGroup(snapshot, health);
  return health;
}

std::vector<Problem> PlacementOutages(const PlacementSnapshot& snapshot) {
  std::vector<Problem> problems;
  if (std::optional<Problem> lost = LostReplicasProblem(snapshot)) problems.push_back(*std::move(lost));
  if (snapshot.conditions.mass_failure) {
    problems.push_back({.summary = "so many nodes are down that their replicas are not replaced automatically",
                        .remedy = MassFailureRemedy(snapshot)});
  }
  if (snapshot.map.epoch > 0 && !snapshot.map_group.has_value()) {
    problems.push_back({.summary = "the map group has no leader, so replicas cannot move and nodes cannot be added",
                        .remedy = NoLeaderRemedy(snapshot, kMapShard)});
  }
  return problems;
}

std::optional<Problem> UnderReplicationProblem(const PlacementSnapshot& snapshot, const ReplicationHealth& health) {
  if (!health.under_replicated.empty()) {
    return Problem{.summary = absl::StrCat(health.under_replicated.size(), " of ", snapshot.shards.size(),
                                           " shards are under-replicated: fewer than ", health.wanted_replicas,
                                           " replicas are in sync"),
                   .remedy = UnderReplicationRemedy(snapshot)};
  }
  if (!health.map_group_under_replicated) return std::nullopt;
  return Problem{.summary = "the map group is under-replicated", .remedy = UnderReplicationRemedy(snapshot)};
}

}  // namespace troupe
