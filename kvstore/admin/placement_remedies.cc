#include "kvstore/admin/placement_remedies.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/admin/space_report.h"
#include "kvstore/placement/operator_changes.h"

namespace troupe {
namespace {

constexpr char kAwaitMoves[] = "run `troupe rebalance` to see the moves, and wait for the replicas to catch up";
constexpr char kOrRecover[] =
    "; if the quorum is lost for good, stop the survivors and run `troupe-node recover DIR...`";

// What it takes to do without a node.
enum class Removal { kNoReplicas, kNeedsQuorum, kUnderWay, kNeedsNewNode, kPossible };

Removal RemovalOf(const PlacementSnapshot& snapshot, const std::string& name) {
  const ClusterMap& map = snapshot.map;
  if (map.groups.empty()) return Removal::kNeedsQuorum;
  const auto node = std::ranges::find_if(
      map.nodes, [&](const ClusterMap::Node& each) { return each.name == name && map.HasReplicas(each); });
  for (const auto& [shard, group] : map.groups) {
    const bool needed =
        shard == kMapShard || (node != map.nodes.end() && group.ReplicaOn(node->number) != raft::kNobody);
    if (needed && !snapshot.conditions.HasQuorum(group)) return Removal::kNeedsQuorum;
  }
  if (node == map.nodes.end()) return Removal::kNoReplicas;
  if (node->state == ClusterMap::NodeState::kDecommissioning) return Removal::kUnderWay;
  ClusterMap trial = map;
  return Decommission(trial, snapshot.conditions, name).ok() ? Removal::kPossible : Removal::kNeedsNewNode;
}

// The nodes that hold replicas and are down, unless another node has taken their name.
std::set<std::string> DownHolders(const PlacementSnapshot& snapshot) {
  std::set<std::string> names;
  for (const ClusterMap::Node& node : snapshot.map.nodes) {
    if (snapshot.map.HasReplicas(node)) names.insert(node.name);
  }
  for (const ClusterMap::Node& node : snapshot.map.nodes) {
    if (snapshot.conditions.IsUp(node.number)) names.erase(node.name);
  }
  for (const PlacementSnapshot::Joining& node : snapshot.joining) names.erase(node.name);
  return names;
}

// Whether another data directory runs under the node's name.
bool IsReplaced(const PlacementSnapshot& snapshot, const ClusterMap::Node& node) {
  if (snapshot.conditions.IsUp(node.number)) return false;
  const auto runs_instead = [&](const ClusterMap::Node& other) {
    return other.name == node.name && snapshot.conditions.IsUp(other.number);
  };
  return std::ranges::any_of(snapshot.map.nodes, runs_instead) ||
         std::ranges::count(snapshot.joining, node.name, &PlacementSnapshot::Joining::name) > 0;
}

std::string StartAgain(const std::set<std::string>& names) {
  if (names.empty()) return "start the replaced nodes again on their previous data directories";
  return absl::StrCat("start ", absl::StrJoin(names, ", "), " again");
}

// Names the live voters and standbys that are behind. If there are none, the missing replicas are those that moves will
// add.
std::string AwaitReplicas(const PlacementSnapshot& snapshot) {
  std::set<std::string> nodes;
  std::set<ShardId> shards;
  const auto examine = [&](ShardId shard, const std::optional<ShardState>& state) {
    if (!state.has_value()) return;
    const ClusterMap::Group* const group = snapshot.map.GroupFor(shard);
    for (const CopyState& replica : state->copies) {
      const bool counts = replica.voter || (group != nullptr && replica.node == NodeOf(group->standby));
      if (!counts || replica.ready || replica.in_sync || !snapshot.conditions.IsUp(replica.node)) continue;
      nodes.insert(snapshot.map.Find(replica.node)->name);
      shards.insert(shard);
    }
  };
  for (const auto& [shard, state] : snapshot.shards) examine(shard, state);
  examine(kMapShard, snapshot.map_group);
  if (nodes.empty()) return kAwaitMoves;
  return absl::StrCat("wait for ", absl::StrJoin(nodes, ", "), " to catch up on ", ShardName(*shards.begin()),
                      shards.size() > 1 ? absl::StrCat(" and ", shards.size() - 1, " more") : "",
                      "; if that is slow, check the disk and network there, or raise --snapshot-rate");
}

}  // namespace

std::string LostNodeRemedy(const PlacementSnapshot& snapshot, const std::string& name) {
  std::string restart = "start it again on its data directory";
  switch (RemovalOf(snapshot, name)) {
    case Removal::kNoReplicas:
      return absl::StrCat("run `troupe decommission ", name,
                          "` if it is gone for good, or start it again; it holds no replicas");
    case Removal::kUnderWay:
      return kAwaitMoves;
    case Removal::kNeedsNewNode:
      return absl::StrCat(restart, "; if it is lost for good, add a node and run: troupe decommission ", name);
    case Removal::kPossible:
      return absl::StrCat(restart, "; if it is lost for good, run: troupe decommission ", name);
    case Removal::kNeedsQuorum:
      break;
  }
  return restart;
}

std::string UnderReplicationRemedy(const PlacementSnapshot& snapshot) {
  std::set<std::string> down = DownHolders(snapshot);
  std::erase_if(down, [&](const std::string& name) { return RemovalOf(snapshot, name) == Removal::kUnderWay; });
  if (down.empty()) return SpaceRemedy(snapshot).value_or(AwaitReplicas(snapshot));
  if (snapshot.conditions.mass_failure || RemovalOf(snapshot, *down.begin()) != Removal::kPossible)
    return StartAgain(down);
  // A standby's node can always be removed, but no other node is there to rebuild its replicas.
  const auto is_live_store = [&](const ClusterMap::Node& node) {
    return node.Stores() && snapshot.conditions.IsUp(node.number);
  };
  if (std::ranges::count_if(snapshot.map.nodes, is_live_store) < 2) {
    return absl::StrCat(StartAgain(down), "; otherwise add a node, or go on with one copy after `troupe decommission ",
                        down.size() == 1 ? *down.begin() : "NODE", "`");
  }
  return absl::StrCat(
      StartAgain(down),
      "; otherwise the replicas are rebuilt after --replace-after, or at once with `troupe decommission ",
      down.size() == 1 ? *down.begin() : "NODE", "`");
}

std::string MassFailureRemedy(const PlacementSnapshot& snapshot) {
  const std::set<std::string> down = DownHolders(snapshot);
  const auto can_go = [&](const std::string& name) {
    const Removal removal = RemovalOf(snapshot, name);
    return removal == Removal::kPossible || removal == Removal::kUnderWay;
  };
  if (down.empty() || !std::ranges::all_of(down, can_go)) return StartAgain(down);
  return StartAgain(down) + ", or remove each lost one with `troupe decommission NODE --no-wait`";
}

std::string NoLeaderRemedy(const PlacementSnapshot& snapshot, ShardId shard) {
  const ClusterMap::Group* group = snapshot.map.GroupFor(shard);
  const std::set<std::string> down = DownHolders(snapshot);
  // This comes first, since the new directories may be a quorum of the target without ever having got a vote.
  if (const std::set<std::string> replaced = ReplacedMembersOf(snapshot, shard); !replaced.empty()) {
    return absl::StrCat(
        down.empty() ? "" : StartAgain(down) + ", or ", "restart ", absl::StrJoin(replaced, ", "),
        replaced.size() == 1 ? " on its previous data directory" : " on their previous data directories", kOrRecover);
  }
  if (group == nullptr || snapshot.conditions.HasQuorum(*group)) {
    return "wait for an election; if this lasts, check the nodes' logs and the network between them";
  }
  return absl::StrCat(StartAgain(down), ", or repair the network", kOrRecover);
}

std::set<std::string> ReplacedMembersOf(const PlacementSnapshot& snapshot, ShardId shard) {
  const ClusterMap::Group* group = snapshot.map.GroupFor(shard);
  if (group == nullptr) return {};
  std::set<std::string> replaced;
  size_t up = 0;
  for (const raft::ReplicaId member : KnownMembers(*group)) {
    const ClusterMap::Node* const node = snapshot.map.Find(NodeOf(member));
    up += snapshot.conditions.IsUp(NodeOf(member));
    if (node != nullptr && IsReplaced(snapshot, *node)) replaced.insert(node->name);
  }
  if (up > KnownMembers(*group).size() / 2) return {};
  return replaced;
}

}  // namespace troupe
