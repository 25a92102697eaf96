#include "kvstore/admin/placement_warnings.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/text.h"

namespace troupe {
namespace {

void WarnOfUnmetFactor(const ClusterMap& map, size_t storage_nodes, std::vector<PlacementWarning>& warnings) {
  if (storage_nodes >= map.replication_factor) return;
  warnings.push_back(
      {.kind = PlacementWarning::kUnmetFactor,
       .text = {.summary = absl::StrCat("the replication factor is ", map.replication_factor, ", but the cluster has ",
                                        Counted(storage_nodes, "storage node", "storage nodes")),
                .remedy = absl::StrCat("add ", Counted(map.replication_factor - storage_nodes, "node", "nodes"),
                                       " with --join")},
       .expected = storage_nodes == 1 && map.replication_factor == kDefaultReplicationFactor});
}

void WarnOfZones(const ClusterMap& map, const FinalLayout& layout, std::vector<PlacementWarning>& warnings) {
  if (std::ranges::none_of(map.nodes, [](const auto& node) { return node.Stores() && !node.zone.empty(); })) return;
  std::map<std::string, size_t> quorums;
  for (const auto& [shard, nodes] : layout) {
    if (shard == kMapShard || nodes.size() == 1) continue;
    std::map<std::string, size_t> replicas;
    for (const uint32_t node : nodes) {
      const std::string& zone = map.Find(node)->zone;
      if (++replicas[zone] == nodes.size() / 2 + 1) ++quorums[zone];
    }
  }
  for (const auto& [zone, shards] : quorums) {
    const std::string holder = zone.empty() ? "the nodes without a zone hold" : "zone " + zone + " holds";
    warnings.push_back({.kind = PlacementWarning::kZoneQuorum,
                        .text = {.summary = absl::StrCat(holder, " a quorum of ", shards, " of ", map.shards(),
                                                         " shards, which would stop serving in an outage there"),
                                 .remedy = "use three zones or more"}});
  }
}

void WarnOfStuckDecommissions(const PlacementSnapshot& snapshot, const FinalLayout& layout,
                              std::vector<PlacementWarning>& warnings) {
  for (const ClusterMap::Node& node : snapshot.map.nodes) {
    if (node.state != ClusterMap::NodeState::kDecommissioning) continue;
    const bool lacks_quorum = std::ranges::any_of(snapshot.map.groups, [&](const auto& entry) {
      return entry.second.ReplicaOn(node.number) != raft::kNobody && !snapshot.conditions.HasQuorum(entry.second);
    });
    const bool keeps_replicas = std::ranges::any_of(
        layout, [&](const auto& entry) { return std::ranges::count(entry.second, node.number) > 0; });
    if (!lacks_quorum && !keeps_replicas) continue;
    const std::string& name = node.name;
    const char* const cause =
        lacks_quorum ? "some of its shards have no quorum" : "no live node with free disk space can take its replicas";
    warnings.push_back(
        {.kind = PlacementWarning::kStuckDecommission,
         .text = {.summary = absl::StrCat("the decommission of ", name, " cannot proceed: ", cause),
                  .remedy = absl::StrCat(lacks_quorum ? "start the missing nodes" : "start or add a storage node",
                                         ", or run `troupe decommission ", name, " --cancel`")}});
  }
}

// A drain outlasts restarts, so it is easily forgotten.
void WarnOfDrainedNodes(const ClusterMap& map, std::vector<PlacementWarning>& warnings) {
  for (const ClusterMap::Node& node : map.nodes) {
    if (node.state != ClusterMap::NodeState::kDraining) continue;
    const std::string& name = node.name;
    warnings.push_back(
        {.kind = PlacementWarning::kDrainedNode,
         .text = {.summary = absl::StrCat("node ", name, " is drained, so other nodes lead its shards"),
                  .remedy = absl::StrCat("after its maintenance, run `troupe drain ", name, " --undo`")}});
  }
}

}  // namespace

FinalLayout LayoutAfter(const ClusterMap& map, const std::vector<ReplicaMove>& planned) {
  FinalLayout layout;
  for (const auto& [shard, group] : map.groups) {
    for (const raft::ReplicaId replica : group.target) layout[shard].push_back(NodeOf(replica));
  }
  for (const ReplicaMove& move : planned) {
    std::erase(layout[move.shard], move.from);
    if (move.to != 0) layout[move.shard].push_back(move.to);
  }
  return layout;
}

std::vector<PlacementWarning> PlacementWarnings(const PlacementSnapshot& snapshot, const ReplicationHealth& health,
                                                const FinalLayout& layout) {
  std::vector<PlacementWarning> warnings;
  if (snapshot.map.groups.empty()) return warnings;
  WarnOfUnmetFactor(snapshot.map, health.storage_nodes, warnings);
  WarnOfZones(snapshot.map, layout, warnings);
  WarnOfStuckDecommissions(snapshot, layout, warnings);
  WarnOfDrainedNodes(snapshot.map, warnings);
  return warnings;
}

std::vector<PlacementWarning> PlacementWarnings(const PlacementSnapshot& snapshot, const ReplicationHealth& health) {
  if (snapshot.map.groups.empty()) return {};
  return PlacementWarnings(snapshot, health, LayoutAfter(snapshot.map, PlanMoves(snapshot.map, snapshot.conditions)));
}

}  // namespace troupe
