#include "tests/sim/harness/copies.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"

namespace troupe::sim {
namespace {

// Whether a crash would leave the write in the log of this disk, or its effect in the state.
bool IsDurable(const Operation& write, ShardId shard, const MemoryDisk& disk) {
  const auto log = disk.logs->durable().logs.find(shard);
  if (log == disk.logs->durable().logs.end()) return false;
  const MemoryState* state = StateOf(disk.states->durable(), log->second.copy.state);
  if (state != nullptr && state->applied->revision >= write.revision) return true;
  const std::string& value = write.line.arguments.back();  // no other write has it
  return std::any_of(log->second.entries.begin(), log->second.entries.end(),
                     [&value](const raft::EntryPtr& entry) { return entry->data.find(value) != std::string::npos; });
}

// The same for the shard that ran the write, or any that has inherited its key.
bool IsDurableInAnyShard(const Operation& write, const ShardMap& map, const MemoryDisk& disk) {
  for (std::optional shard = map.ShardOf(write.line.arguments[0]); shard > write.shard; shard = map.ParentOf(*shard)) {
    if (IsDurable(write, *shard, disk)) return true;
  }
  return IsDurable(write, static_cast<ShardId>(write.shard), disk);
}

bool KnowsThreeVoters(ShardId shard, const MemoryDisk& disk) {
  const auto log = disk.logs->now().logs.find(shard);
  if (log == disk.logs->now().logs.end()) return false;
  const MemoryState* state = StateOf(disk.states->now(), log->second.copy.state);
  return state != nullptr && state->applied->point.configuration.voters.size() == 3;
}

}  // namespace

const MemoryState* StateOf(const MemoryStates& states, StateId id) {
  const auto state = states.states.find(id);
  return state == states.states.end() || !state->second.applied.has_value() ? nullptr : &state->second;
}

bool SurvivesALostDisk(const Operation& write, const ShardMap& map, const std::vector<const MemoryDisk*>& disks) {
  const auto shard = static_cast<ShardId>(write.shard);
  const auto with_three = std::count_if(disks.begin(), disks.end(),
                                        [shard](const MemoryDisk* disk) { return KnowsThreeVoters(shard, *disk); });
  if (with_three < 2) return true;
  return std::count_if(disks.begin(), disks.end(),
                       [&](const MemoryDisk* disk) { return IsDurableInAnyShard(write, map, *disk); }) >= 2;
}

std::string DifferenceOfCopies(const std::vector<const MemoryDisk*>& disks) {
  for (const auto& [shard, first_log] : disks.front()->logs->now().logs) {
    const MemoryState* first = StateOf(disks.front()->states->now(), first_log.copy.state);
    for (const MemoryDisk* disk : disks) {
      const auto log = disk->logs->now().logs.find(shard);
      const MemoryState* other =
          log == disk->logs->now().logs.end() ? nullptr : StateOf(disk->states->now(), log->second.copy.state);
      if (first == nullptr || other == nullptr) return absl::StrCat("a copy of shard ", shard, " is missing");
      if (first->system_rows != other->system_rows) return absl::StrCat("shard ", shard, ": the system rows differ");
      if (first->applied == other->applied && first->records == other->records) continue;
      return absl::StrCat("shard ", shard, ": a copy with ", first->records.size(), " keys at index ",
                          first->applied->point.index.value(), ", revision ", first->applied->revision,
                          ", another with ", other->records.size(), " keys at index ",
                          other->applied->point.index.value(), ", revision ", other->applied->revision);
    }
  }
  return "";
}

std::string StateWithoutOwner(const std::vector<const MemoryDisk*>& disks) {
  for (size_t i = 0; i < disks.size(); ++i) {
    std::set<StateId> named;
    for (const auto& [shard, log] : disks[i]->logs->now().logs) named.insert(log.copy.state);
    for (const auto& [shard, state] : disks[i]->logs->now().unfinished) named.insert(state);
    for (const auto& [state, content] : disks[i]->states->now().states) {
      if (!named.contains(state)) return absl::StrCat("state ", state.value(), " of disk ", i, " has no owner");
    }
  }
  return "";
}

}  // namespace troupe::sim
