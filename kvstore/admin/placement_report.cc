#include "kvstore/admin/placement_report.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/admin/placement_warnings.h"
#include "kvstore/admin/space_report.h"
#include "kvstore/admin/split_report.h"
#include "kvstore/placement/leader_planner.h"
#include "kvstore/placement/planner.h"
#include "kvstore/placement/standby_planner.h"

namespace troupe {
namespace {

// Empty for 0, and for a node that only a newer map has.
std::string NameInMap(const ClusterMap& map, uint32_t number) {
  const ClusterMap::Node* node = map.Find(number);
  return node == nullptr ? "" : node->name;
}

cluster::v1::NodePlacementState PlacementStateOf(const ClusterMap::Node& node) {
  if (node.removed()) return cluster::v1::NODE_PLACEMENT_STATE_REMOVED;
  if (node.state == ClusterMap::NodeState::kDraining) return cluster::v1::NODE_PLACEMENT_STATE_DRAINING;
  if (node.state == ClusterMap::NodeState::kDecommissioning) return cluster::v1::NODE_PLACEMENT_STATE_DECOMMISSIONING;
  return cluster::v1::NODE_PLACEMENT_STATE_ACTIVE;
}

cluster::v1::MoveReason MoveReasonOf(const ReplicaMove& move) {
  switch (move.reason) {
    case ReplicaMove::Reason::kRepair:
      return cluster::v1::MOVE_REASON_REPAIR;
    case ReplicaMove::Reason::kSurplus:
      return cluster::v1::MOVE_REASON_SURPLUS;
    case ReplicaMove::Reason::kDecommission:
      return cluster::v1::MOVE_REASON_DECOMMISSION;
    case ReplicaMove::Reason::kZoneSpread:
      return cluster::v1::MOVE_REASON_ZONE_SPREAD;
    case ReplicaMove::Reason::kDiskSpace:
      return cluster::v1::MOVE_REASON_DISK_SPACE;
    case ReplicaMove::Reason::kBalance:
      return cluster::v1::MOVE_REASON_BALANCE;
  }
  return cluster::v1::MOVE_REASON_UNSPECIFIED;
}

void ReportMoves(const PlacementSnapshot& snapshot, const std::vector<ReplicaMove>& moves, bool active,
                 cluster::v1::Placement& report) {
  for (const ReplicaMove& move : moves) {
    cluster::v1::ReplicaMove& out = *report.add_moves();
    out.set_shard(move.shard);
    out.set_from(NameInMap(snapshot.map, move.from));
    out.set_to(NameInMap(snapshot.map, move.to));
    out.set_reason(MoveReasonOf(move));
    out.set_active(active);
    out.set_size_bytes(snapshot.conditions.SizeOf(move.shard).bytes);
  }
}

void ReportSpace(const NodeSpace& space, cluster::v1::NodePlacement& out) {
  for (const auto& [shard, size] : space.replicas) out.set_data_bytes(out.data_bytes() + size.bytes);
  if (space.spare_bytes.has_value()) out.set_spare_bytes(*space.spare_bytes);
  out.set_reserved_bytes(space.reserved_bytes);
}

void ReportNodes(const PlacementSnapshot& snapshot, const FinalLayout& layout, cluster::v1::Placement& report) {
  std::map<uint32_t, uint32_t> replicas;
  std::map<uint32_t, uint32_t> planned;
  std::map<uint32_t, uint32_t> leaders;
  for (const auto& [shard, group] : snapshot.map.groups) {
    if (shard == kMapShard) continue;
    for (const raft::ReplicaId member : KnownMembers(group)) ++replicas[NodeOf(member)];
    for (const uint32_t node : layout.at(shard)) ++planned[node];
    ++replicas[NodeOf(group.standby)];
    // A planned move ends the standby, or makes it a voter.
    const bool voter_stays = layout.at(shard) == std::vector{NodeOf(group.target.front())};
    if (voter_stays) ++planned[PlanStandby(snapshot.map, snapshot.conditions, shard)];
  }
  for (const auto& [shard, state] : snapshot.shards) {
    if (state.has_value()) ++leaders[state->leader];
  }
  std::multimap<std::string, const ClusterMap::Node*> by_name;
  for (const ClusterMap::Node& node : snapshot.map.nodes) by_name.emplace(node.name, &node);
  for (const auto& [name, node] : by_name) {
    cluster::v1::NodePlacement& out = *report.add_nodes();
    out.set_name(name);
    out.set_node_id(node->id);
    out.set_zone(node->zone);
    out.set_storage(node->storage);
    out.set_state(PlacementStateOf(*node));
    out.set_alive(snapshot.conditions.IsUp(node->number));
    out.set_replicas(replicas[node->number]);
    out.set_planned_replicas(planned[node->number]);
    out.set_leaders(leaders[node->number]);
    if (snapshot.conditions.space.contains(node->number)) ReportSpace(*snapshot.conditions.space.at(node->number), out);
  }
}

// Returns whether every group, including the map's, is led by the replica that will lead it in the end.
bool ReportLeaders(const PlacementSnapshot& snapshot, cluster::v1::Placement& report) {
  ClusterMap balanced = snapshot.map;
  BalanceLeaders(balanced, snapshot.conditions);
  const auto is_settled = [&](ShardId shard, const std::optional<ShardState>& state) {
    const raft::ReplicaId preferred = balanced.groups.at(shard).leader;
    // An unfit node is reported as a problem. Nothing moves until it recovers.
    const bool declines = snapshot.conditions.unfit.contains(NodeOf(preferred));
    return state.has_value() && (state->leader == NodeOf(preferred) || declines) &&
           snapshot.map.groups.at(shard).leader == preferred;
  };
  for (const ShardId shard : balanced.shard_map().shards()) {
    const bool settled = snapshot.shards.contains(shard) && is_settled(shard, snapshot.shards.at(shard));
    if (!settled) report.set_leader_moves(report.leader_moves() + 1);
  }
  return report.leader_moves() == 0 && is_settled(kMapShard, snapshot.map_group);
}

// Whether the controller has yet to admit or remove a node.
bool MembershipIsChanging(const PlacementSnapshot& snapshot) {
  return !snapshot.joining.empty() ||
         std::ranges::count(snapshot.map.nodes, ClusterMap::NodeState::kDecommissioning, &ClusterMap::Node::state) > 0;
}

}  // namespace

cluster::v1::Placement ReportPlacement(const PlacementSnapshot& snapshot, const ReplicationHealth& health) {
  const ClusterMap& map = snapshot.map;
  cluster::v1::Placement report;
  if (map.groups.empty()) return report;
  report.set_epoch(map.epoch);
  report.set_cluster_version(map.version);
  report.set_replication_factor(map.replication_factor);
  report.set_paused(map.paused);
  report.set_shards(static_cast<uint32_t>(map.shards()));
  report.set_wanted_shards(static_cast<uint32_t>(map.ShardsPlanned()));
  report.set_auto_split(map.auto_split);
  report.set_max_shards(static_cast<uint32_t>(map.shard_map().max_size()));
  if (const auto split = ReportSplit(snapshot)) *report.mutable_split() = *split;
  for (cluster::v1::SpaceWait& wait : SpaceWaits(snapshot)) *report.add_space_waits() = std::move(wait);
  report.set_unpaced_catch_up(map.unpaced_catch_up);
  report.set_restoring(map.restoring);
  report.set_mass_failure(snapshot.conditions.mass_failure);
  for (const ShardId shard : health.under_replicated) report.add_under_replicated_shards(shard);
  for (const raft::ReplicaId member : KnownMembers(map.groups.at(kMapShard))) {
    report.add_map_nodes(NameInMap(map, NodeOf(member)));
  }
  if (snapshot.map_group.has_value()) report.set_map_leader(NameInMap(map, snapshot.map_group->leader));

  const std::vector<ReplicaMove> planned = PlanMoves(map, snapshot.conditions);
  const FinalLayout layout = LayoutAfter(map, planned);
  ReportMoves(snapshot, RunningMoves(map, snapshot.conditions), /*active=*/true, report);
  ReportMoves(snapshot, planned, /*active=*/false, report);
  ReportNodes(snapshot, layout, report);
  const bool leaders_settled = ReportLeaders(snapshot, report);

  for (const PlacementWarning& warning : PlacementWarnings(snapshot, health, layout)) {
    report.add_warnings(absl::StrCat(warning.text.summary, "; ", warning.text.remedy));
  }

  const bool moving = std::ranges::any_of(map.groups, [&](const auto& entry) {
    const auto& [shard, group] = entry;
    return group.Moving() || PlanStandby(map, snapshot.conditions, shard) != NodeOf(group.standby);
  });
  const bool replicated = health.under_replicated.empty() && !health.map_group_under_replicated;
  report.set_balanced(replicated && leaders_settled && !moving && planned.empty() && !report.has_split() &&
                      !snapshot.newer_map_exists && !MembershipIsChanging(snapshot));
  return report;
}

}  // namespace troupe
