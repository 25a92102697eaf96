#include "tests/sim/harness/move_checker.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace troupe::sim {
namespace {

const MemoryState* AppliedState(const MemoryDisk& disk, const StoredLog& log) {
  const auto& states = disk.states->now().states;
  const auto state = states.find(log.copy.state);
  return state == states.end() || !state->second.applied.has_value() ? nullptr : &state->second;
}

bool HasMember(const raft::Configuration& members, raft::ReplicaId id) {
  return members.IsVoter(id) || members.IsLearner(id);
}

}  // namespace

const raft::Configuration& LastConfiguration(const StoredLog& log) {
  const auto is_change = [](const raft::EntryPtr& entry) { return entry->kind == raft::EntryKind::kConfiguration; };
  const auto last = std::find_if(log.entries.rbegin(), log.entries.rend(), is_change);
  return last == log.entries.rend() ? log.copy.start.configuration : (**last).configuration;
}

std::vector<std::string> MoveChecker::Look(const DisksByNode& disks) {
  for (auto& [shard, configurations] : logged_) configurations.clear();
  for (const auto& [node, disk] : disks) {
    for (const auto& [shard, log] : disk->logs->now().logs) {
      if (const MemoryState* state = AppliedState(*disk, log)) NoteApplied(shard, *state->applied);
    }
  }
  for (const auto& [node, disk] : disks) {
    for (const auto& [shard, log] : disk->logs->durable().logs) {
      const raft::Configuration& last = LastConfiguration(log);
      if (last.IsVoter(log.copy.replica)) logged_[shard].push_back(last);
    }
  }
  std::vector<std::string> erasing;
  for (const auto& [node, disk] : disks) {
    std::set<Replica> present;
    for (const auto& [shard, log] : disk->logs->durable().logs) {
      present.emplace(shard, log.copy.replica);
      if (erased_.contains({shard, log.copy.replica})) Report("tombstone", shard, "is back on " + node);
    }
    for (const Replica& before : present_[node]) {
      if (present.contains(before)) continue;
      erased_.insert(before);
      erasing.push_back(node);
      if (newest_[before.first].sealed.has_value()) continue;
      const raft::Configuration& committed = newest_[before.first].point.configuration;
      if (HasMember(committed, before.second) && !QuorumLoggedRemoval(before)) {
        Report("removal", before.first, "still has the replica that was erased on " + node);
      }
    }
    present_[node] = std::move(present);
  }
  return erasing;
}

// A removal is committed a moment before any replica applies it.
bool MoveChecker::QuorumLoggedRemoval(const Replica& replica) const {
  const std::vector<raft::Configuration>& logged = logged_.at(replica.first);
  return std::ranges::any_of(logged, [&](const raft::Configuration& members) {
    const auto logs = static_cast<size_t>(std::ranges::count(logged, members));
    return !HasMember(members, replica.second) && logs > members.voters.size() / 2;
  });
}

void MoveChecker::NoteApplied(ShardId shard, const AppliedPoint& applied) {
  AppliedPoint& newest = newest_[shard];
  if (applied.point.index <= newest.point.index) return;
  if (applied.target.epoch < newest.target.epoch) {
    Report("epoch", shard, absl::StrCat("went from target ", newest.target.epoch, " to ", applied.target.epoch));
  }
  const size_t voters = applied.point.configuration.voters.size();
  if (shard != kMapShard && voters < required_voters_ && newest.point.configuration.voters.size() >= required_voters_) {
    Report("promotion", shard, absl::StrCat("has only ", voters, " voters"));
  }
  newest = applied;
}

void MoveChecker::Report(const char* check, ShardId shard, const std::string& what) {
  if (finding_.empty()) finding_ = absl::StrCat(check, ": shard ", shard, " ", what);
}

bool MoveChecker::NeedsNode(uint32_t node) const {
  return std::ranges::any_of(logged_, [&](const auto& shard) {
    return std::ranges::any_of(shard.second, [&](const raft::Configuration& members) {
      return members.voters.size() < 3 && std::ranges::count(members.voters, node, NodeOf) > 0;
    });
  });
}

std::string DifferenceFromMap(const ClusterMap& map, const DisksByNode& disks) {
  std::map<std::string, size_t> replicas;
  for (const auto& [shard, group] : map.groups) {
    const MemoryState* first = nullptr;
    std::vector<raft::ReplicaId> placed = group.target;
    if (group.standby != raft::kNobody) placed.push_back(group.standby);
    for (const raft::ReplicaId replica : placed) {
      const std::string& node = map.Find(NodeOf(replica))->name;
      const std::string which = absl::StrCat("replicas: that of shard ", shard, " on ", node);
      ++replicas[node];
      if (!disks.contains(node)) return which + " is down";
      const auto& logs = disks.at(node)->logs->now().logs;
      const MemoryState* state = logs.contains(shard) ? AppliedState(*disks.at(node), logs.at(shard)) : nullptr;
      if (state == nullptr || logs.at(shard).copy.replica != replica) return which + " is missing";
      if (!std::ranges::is_permutation(state->applied->point.configuration.voters, group.target)) {
        return which + " has other voters than the map";
      }
      if (first == nullptr) first = state;
      if (first->applied != state->applied || first->records != state->records) return which + " differs";
    }
  }
  for (const auto& [node, disk] : disks) {
    if (disk->logs->now().logs.size() != replicas[node]) return "replicas: " + node + " has one too many";
  }
  return "";
}

}  // namespace troupe::sim
