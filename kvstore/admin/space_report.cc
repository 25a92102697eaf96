#include "kvstore/admin/space_report.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/placement/planner.h"
#include "kvstore/placement/split_orders.h"
#include "support/text.h"

namespace troupe {
namespace {

using cluster::v1::SpaceWait;

constexpr size_t kMaxWaitWarnings = 3;

std::string FreeSpaceRemedy(const std::string& nodes) {
  return absl::StrCat(
      "free space on ", nodes,
      " or enlarge its disk, add a node with a larger disk, or delete data; the work resumes by itself");
}

void AddReportedWaits(const PlacementSnapshot& snapshot, std::vector<SpaceWait>& waits) {
  for (const auto& [node, space] : snapshot.conditions.space) {
    for (const SpaceClaim& claim : space->waiting) {
      const SpaceShortage shortage{claim.shard, node, claim.bytes, claim.missing_bytes};
      if (claim.use == SpaceUse::kRestore) waits.push_back(DescribeWait(snapshot.map, SpaceWait::RESTORE, shortage));
      const ClusterMap::Group* const group = snapshot.map.GroupFor(claim.shard);
      if (claim.use != SpaceUse::kTransfer || group == nullptr || group->ReplicaOn(node) == raft::kNobody) continue;
      const bool is_member =
          std::ranges::count(KnownMembers(*group), node, NodeOf) > 0 || node == NodeOf(group->standby);
      waits.push_back(DescribeWait(snapshot.map, is_member ? SpaceWait::CATCH_UP : SpaceWait::MOVE, shortage));
    }
  }
}

// While replicas move, the planner counts the peak need of each, and most of that will be free again.
bool ReplicasAreMoving(const PlacementSnapshot& snapshot) {
  const auto is_stuck = [&](const ReplicaMove& move) {
    const auto space = snapshot.conditions.space.find(move.to);
    return space == snapshot.conditions.space.end() || !space->second->waiting.empty();
  };
  return !std::ranges::all_of(RunningMoves(snapshot.map, snapshot.conditions), is_stuck);
}

std::optional<Problem> LargestReplicaWarning(const PlacementSnapshot& snapshot, uint32_t node, const NodeSpace& space) {
  const auto largest = std::ranges::max_element(space.replicas, {}, [](const auto& each) { return each.second.bytes; });
  // Otherwise other programs have filled the disk, and the node's own problem says so.
  if (largest == space.replicas.end() || std::cmp_less(largest->second.bytes, -space.spare_bytes.value_or(0) / 10)) {
    return std::nullopt;
  }
  const StateSize& size = largest->second;
  const std::string history = size.history_bytes == 0 ? ""
                                                      : absl::StrCat(", including ", SizeText(size.history_bytes),
                                                                     " of history for watches and backups");
  return Problem{
      .summary = absl::StrCat("the largest replica on the full disk of node ", snapshot.map.Find(node)->name,
                              " is that of ", ShardName(largest->first), ", with ", SizeText(size.bytes), history),
      .remedy = absl::StrCat("add a node with ", SizeText(PeakBytes(size.bytes)),
                             " free above its --disk-reserve, and the replica moves there")};
}

}  // namespace

std::string ShortageText(const ClusterMap& map, const SpaceShortage& shortage) {
  const std::string& node = map.Find(shortage.node)->name;
  if (shortage.missing_bytes == 0) return absl::StrCat(node, " has too little free space");
  // A shard that is empty or tiny needs no space of its own, but still waits for a disk that is below its reserve.
  if (shortage.needed_bytes == 0) {
    return absl::StrCat(node, " lacks ", SizeText(shortage.missing_bytes), " of its reserve");
  }
  return absl::StrCat(node, " needs ", SizeText(shortage.needed_bytes), " above its reserve, and lacks ",
                      SizeText(shortage.missing_bytes));
}

SpaceWait DescribeWait(const ClusterMap& map, SpaceWait::Work work, const SpaceShortage& shortage) {
  SpaceWait wait;
  wait.set_work(work);
  wait.set_shard(shortage.shard);
  wait.set_node(map.Find(shortage.node)->name);
  wait.set_needed_bytes(shortage.needed_bytes);
  wait.set_missing_bytes(shortage.missing_bytes);
  const std::string shard = ShardName(shortage.shard);
  std::string subject = "a restore";
  if (work == SpaceWait::MOVE) subject = absl::StrCat("a new replica of ", shard);
  if (work == SpaceWait::CATCH_UP) subject = absl::StrCat("an outdated replica of ", shard);
  if (work == SpaceWait::SPLIT) subject = absl::StrCat("the split of ", shard);
  wait.set_description(absl::StrCat(subject, " waits for disk space: ", ShortageText(map, shortage)));
  return wait;
}

std::vector<SpaceWait> SpaceWaits(const PlacementSnapshot& snapshot) {
  const ClusterMap& map = snapshot.map;
  std::vector<SpaceWait> waits;
  if (map.groups.empty()) return waits;
  AddReportedWaits(snapshot, waits);
  if (!ReplicasAreMoving(snapshot)) {
    for (const SpaceShortage& shortage : MoveShortages(map, snapshot.conditions)) {
      waits.push_back(DescribeWait(map, SpaceWait::MOVE, shortage));
    }
  }
  if (map.ShardsPlanned() > map.shards() && !map.SplittingShard().has_value() && !map.paused) {
    for (const SpaceShortage& shortage : SplitShortages(map, snapshot.conditions)) {
      waits.push_back(DescribeWait(map, SpaceWait::SPLIT, shortage));
    }
  }
  return waits;
}

std::vector<Problem> SpaceWarnings(const PlacementSnapshot& snapshot) {
  std::vector<SpaceWait> waits = SpaceWaits(snapshot);
  std::erase_if(waits, [](const SpaceWait& wait) { return wait.work() == SpaceWait::SPLIT; });
  std::vector<Problem> warnings;
  for (size_t i = 0; i < std::min(waits.size(), kMaxWaitWarnings); ++i) {
    warnings.push_back({.summary = waits[i].description(), .remedy = FreeSpaceRemedy(waits[i].node())});
  }
  if (waits.size() > kMaxWaitWarnings) {
    absl::StrAppend(&warnings.back().summary, "; ", waits.size() - kMaxWaitWarnings, " more wait too");
  }
  for (const auto& [node, space] : snapshot.conditions.space) {
    if (space->spare_bytes.value_or(0) >= 0) continue;
    if (std::optional<Problem> warning = LargestReplicaWarning(snapshot, node, *space))
      warnings.push_back(*std::move(warning));
  }
  return warnings;
}

std::optional<std::string> SpaceRemedy(const PlacementSnapshot& snapshot) {
  std::set<std::string> nodes;
  for (const SpaceWait& wait : SpaceWaits(snapshot)) {
    if (wait.work() == SpaceWait::MOVE || wait.work() == SpaceWait::CATCH_UP) nodes.insert(wait.node());
  }
  if (nodes.empty()) return std::nullopt;
  return FreeSpaceRemedy(absl::StrJoin(nodes, ", "));
}

}  // namespace troupe
