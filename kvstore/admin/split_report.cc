#include "kvstore/admin/split_report.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/admin/placement_health.h"
#include "kvstore/admin/placement_remedies.h"
#include "kvstore/admin/space_report.h"
#include "kvstore/placement/split_orders.h"
#include "support/text.h"

namespace troupe {
namespace {

using cluster::v1::ShardSplit;

struct SplitFinding {
  ShardSplit::State state;
  std::string text;  // follows "the split of shard 3"
  std::string remedy = {};
};

SplitFinding AwaitedMove(const PlacementSnapshot& snapshot, const ClusterMap::Group& group) {
  for (const raft::ReplicaId replica : group.target) {
    if (snapshot.conditions.IsUp(NodeOf(replica)) || std::ranges::count(group.members, replica) > 0) continue;
    const std::string& name = snapshot.map.Find(NodeOf(replica))->name;
    return {ShardSplit::WAITING_FOR_MOVE, absl::StrCat("waits for a replica to move to ", name, ", which is down"),
            LostNodeRemedy(snapshot, name)};
  }
  return {ShardSplit::WAITING_FOR_MOVE, "waits for a replica to move"};
}

SplitFinding AwaitedSpace(const std::set<std::string>& nodes) {
  return {ShardSplit::WAITING_FOR_DISK, absl::StrCat("waits for disk space on ", absl::StrJoin(nodes, ", ")),
          "free space there for a copy of the shard, beyond --disk-reserve; the split resumes by itself"};
}

// The nodes that cannot write at all, if the others are no quorum. That stops even a sealed shard.
std::set<std::string> NeededUnwritableNodes(const PlacementSnapshot& snapshot, const ClusterMap::Group& group) {
  NodeConditions writable = snapshot.conditions;
  std::set<std::string> names;
  for (const uint32_t node : snapshot.unwritable) {
    writable.liveness[node] = Liveness::kDown;
    if (group.ReplicaOn(node) != raft::kNobody) names.insert(snapshot.map.Find(node)->name);
  }
  return writable.HasQuorum(group) ? std::set<std::string>() : names;
}

// The space of the previous split's parent returns a few seconds after that split, which needs no operator.
bool SpaceWillReturn(const PlacementSnapshot& snapshot, const SpaceShortage& shortage) {
  const auto found = snapshot.conditions.space.find(shortage.node);
  if (found == snapshot.conditions.space.end() || shortage.missing_bytes == 0) return false;
  const NodeSpace& space = *found->second;
  const auto is_split = [](const SpaceClaim& claim) { return claim.use == SpaceUse::kSplit; };
  return space.spare_bytes >= 0 && std::ranges::none_of(space.waiting, is_split);
}

SplitFinding AwaitedSpace(const PlacementSnapshot& snapshot, const std::vector<SpaceShortage>& shortages) {
  std::set<std::string> nodes;
  std::vector<std::string> sizes;
  for (const SpaceShortage& shortage : shortages) {
    nodes.insert(snapshot.map.Find(shortage.node)->name);
    if (shortage.missing_bytes > 0) sizes.push_back(ShortageText(snapshot.map, shortage));
  }
  SplitFinding finding = AwaitedSpace(nodes);
  if (!sizes.empty()) absl::StrAppend(&finding.text, " (", absl::StrJoin(sizes, "; "), ")");
  const auto will_return = [&](const SpaceShortage& shortage) { return SpaceWillReturn(snapshot, shortage); };
  if (std::ranges::all_of(shortages, will_return)) finding.remedy.clear();
  return finding;
}

// All reasons except for disk space.
std::optional<std::string> WhyClusterDefersSplits(const PlacementSnapshot& snapshot) {
  const ClusterMap& map = snapshot.map;
  if (map.paused) return "rebalancing is paused";
  if (map.version < kNewestClusterVersion || snapshot.mixed_releases) return "an upgrade is unfinished";
  for (const ClusterMap::Node& node : map.nodes) {
    if (!snapshot.conditions.IsUp(node.number) && map.HasReplicas(node)) return node.name + " is down";
  }
  if (snapshot.backup_or_restore) return "a backup or restore runs";
  const ReplicationHealth health = AssessReplication(snapshot);
  if (health.serving_shards < snapshot.shards.size()) return "shards do not serve";
  if (!health.under_replicated.empty()) return "shards are under-replicated";
  return std::nullopt;
}

SplitFinding WhyNotOrdered(const PlacementSnapshot& snapshot) {
  const bool automatic = snapshot.map.ShardsWanted() == snapshot.map.shards();
  if (const std::optional<std::string> cause = WhyClusterDefersSplits(snapshot); automatic && cause.has_value()) {
    return {ShardSplit::PLANNED, "is deferred while " + *cause};
  }
  const std::vector<SpaceShortage> shortages = SplitShortages(snapshot.map, snapshot.conditions);
  return shortages.empty() ? SplitFinding{ShardSplit::PLANNED, "is planned"} : AwaitedSpace(snapshot, shortages);
}

SplitFinding ProgressOfCopies(const PlacementSnapshot& snapshot, const ShardState& state) {
  std::set<std::string> full;
  for (const CopyState& replica : state.copies) {
    if (replica.split != split::CopyStatus::kNeedsSpace || !snapshot.conditions.IsUp(replica.node)) continue;
    full.insert(snapshot.map.Find(replica.node)->name);
  }
  if (!full.empty()) return AwaitedSpace(full);
  const auto copied = std::ranges::count(state.copies, split::CopyStatus::kCopied, &CopyState::split);
  return {ShardSplit::COPYING, absl::StrCat("is copying rows: ", SizeText(state.split_copied_bytes), " on the leader, ",
                                            copied, " of ", state.copies.size(), " replicas done")};
}

SplitFinding ExamineSplit(const PlacementSnapshot& snapshot, ShardId shard) {
  const ClusterMap& map = snapshot.map;
  for (const ShardId needed : {shard, kMapShard}) {
    if (snapshot.conditions.HasQuorum(map.groups.at(needed))) continue;
    return {ShardSplit::WAITING_FOR_QUORUM,
            absl::StrCat("waits for a quorum of ", needed == shard ? "its replicas" : "the map group"),
            NoLeaderRemedy(snapshot, needed)};
  }
  if (const auto full = NeededUnwritableNodes(snapshot, map.groups.at(shard)); !full.empty()) return AwaitedSpace(full);
  if (const auto [left, right] = map.shard_map().ChildrenOf(shard); snapshot.shards.contains(left)) {
    return {ShardSplit::DIVIDING, absl::StrCat("is handing over to shards ", left, " and ", right)};
  }
  if (map.split_phase == ClusterMap::SplitPhase::kWithdrawing) return {ShardSplit::WITHDRAWING, "is being withdrawn"};
  if (map.paused) return {ShardSplit::PAUSED, "is paused", "run `troupe rebalance resume`"};
  if (!map.SplittingShard().has_value()) return WhyNotOrdered(snapshot);
  if (map.groups.at(shard).Moving()) return AwaitedMove(snapshot, map.groups.at(shard));
  const auto reported = snapshot.shards.find(shard);
  if (reported == snapshot.shards.end() || !reported->second.has_value()) return {ShardSplit::COPYING, "has begun"};
  return ProgressOfCopies(snapshot, *reported->second);
}

}  // namespace

std::optional<std::string> WhySplitsAreDeferred(const PlacementSnapshot& snapshot) {
  if (std::optional<std::string> cause = WhyClusterDefersSplits(snapshot)) return cause;
  if (!SplitShortages(snapshot.map, snapshot.conditions).empty()) return "a node lacks the disk space";
  return std::nullopt;
}

std::optional<ShardSplit> ReportSplit(const PlacementSnapshot& snapshot) {
  if (snapshot.map.ShardsPlanned() == snapshot.map.shards() && !snapshot.map.SplittingShard()) return std::nullopt;
  const ShardId shard = snapshot.map.shard_map().next_to_split();
  SplitFinding finding = ExamineSplit(snapshot, shard);
  ShardSplit report;
  report.set_shard(shard);
  report.set_state(finding.state);
  report.set_description(absl::StrCat("the split of shard ", shard, " ", finding.text));
  report.set_remedy(std::move(finding.remedy));
  return report;
}

}  // namespace troupe
