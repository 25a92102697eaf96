#include "tests/sim/harness/split_checker.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "tests/sim/harness/copies.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::sim {
namespace {

bool IsWithin(SlotRange slots, const std::string& key) {
  const uint16_t slot = SlotOf(key);
  return slots.first <= slot && slot <= slots.last;
}

// The key under which the child with these slots has a system row of its parent, if it does.
std::optional<std::string> InheritedKey(SystemKind kind, std::string key, SlotRange slots) {
  if (kind == SystemKind::kTxn && key.starts_with("i/")) return std::nullopt;
  if (kind == SystemKind::kHistory || kind == SystemKind::kChangeNote ||
      (kind == SystemKind::kLease && key.starts_with("p/"))) {
    const size_t tag = key.find('{');
    key.replace(tag, key.find('}') + 1 - tag, TagWithin(slots));
  }
  return IsWithin(slots, key) ? std::optional(key) : std::nullopt;
}

std::string HalfOfNote(const std::string& value, SlotRange slots) {
  internal::v1::ShardChangeNote note;
  note.ParseFromString(value);
  for (int i = note.keys_size() - 1; i >= 0; --i) {
    if (IsWithin(slots, note.keys(i))) continue;
    note.mutable_kinds()->erase(note.kinds().begin() + i);
    note.mutable_keys()->erase(note.keys().begin() + i);
    note.mutable_versions()->erase(note.versions().begin() + i);
  }
  return note.SerializeAsString();
}

MemoryState HalfOf(const MemoryState& parent, SlotRange slots) {
  MemoryState half{.records = parent.records, .answers = parent.answers, .applied = parent.applied};
  std::erase_if(half.records, [&](const auto& row) { return !IsWithin(slots, row.first); });
  for (const auto& [kind, rows] : parent.system_rows) {
    for (const auto& [key, record] : rows) {
      if (const auto inherited = InheritedKey(kind, key, slots)) half.system_rows[kind][*inherited] = record;
    }
  }
  if (half.system_rows.contains(SystemKind::kHistory)) {
    for (auto& [key, record] : half.system_rows[SystemKind::kHistory]) {
      internal::v1::ShardChange change;
      if (change.ParseFromString(record.value) && !IsWithin(slots, change.key())) change.clear_value();
      record.value = change.SerializeAsString();
    }
  }
  if (half.system_rows.contains(SystemKind::kChangeNote)) {
    for (auto& [key, record] : half.system_rows[SystemKind::kChangeNote])
      record.value = HalfOfNote(record.value, slots);
  }
  half.applied->point = *parent.applied->sealed;
  half.applied->sealed.reset();
  half.applied->history.bytes_since_mark = 0;
  half.applied->cleanup = {};
  return half;
}

// The part in which two states differ, or null. Each replica cuts the deduplication table into rows in its own way.
const char* DifferingPart(const MemoryState& expected, const MemoryState& actual) {
  const auto counters = [](const AppliedPoint& at) {
    return std::tie(at.revision, at.clock, at.forgotten, at.history, at.has_stamped_rows, at.scaled_limits, at.sealed,
                    at.cleanup, at.tracking);
  };
  const auto members = [](const AppliedPoint& at) { return std::tie(at.point.configuration, at.target); };
  const auto is_indexed = [&](const auto& row) {
    return row.second.expires == 0 || actual.expiries.contains({row.second.expires, row.first});
  };
  if (expected.records != actual.records) return "keys";
  if (expected.system_rows != actual.system_rows) return "system rows";
  if (counters(*expected.applied) != counters(*actual.applied)) return "applied point";
  if (members(*expected.applied) != members(*actual.applied)) return "members";
  return std::ranges::all_of(actual.records, is_indexed) ? nullptr : "expiry index";
}

// What a finished cleanup should have dropped, or should have kept. Null if there is nothing.
const char* FaultOfCleanup(const MemoryState& state, SlotRange slots) {
  const auto history = state.system_rows.find(SystemKind::kHistory);
  const auto is_foreign_change = [slots](const auto& row) {
    internal::v1::ShardChange change;
    return change.ParseFromString(row.second.value) && change.dropped_changes() == 0 && !IsWithin(slots, change.key());
  };
  if (history != state.system_rows.end() && std::ranges::any_of(history->second, is_foreign_change)) {
    return "has kept a change of another";
  }
  const auto leases = state.system_rows.find(SystemKind::kLease);
  const auto lacks_participant = [&](const auto& row) {
    if (row.second.lease() == 0) return false;
    const std::string participant = absl::StrCat("p/", TagWithin(slots), "/", FormatLeaseId(row.second.lease()));
    if (leases == state.system_rows.end()) return true;
    const auto home = leases->second.find(absl::StrCat("l/{", FormatLeaseId(row.second.lease()), "}"));
    const bool is_own_key = home != leases->second.end() && home->second.value.find(row.first) != std::string::npos;
    return !is_own_key && !leases->second.contains(participant);
  };
  return std::ranges::any_of(state.records, lacks_participant) ? "has a key that its lease would not find" : nullptr;
}

}  // namespace

void SplitChecker::Look(const std::vector<const MemoryDisk*>& disks) {
  for (const MemoryDisk* disk : disks) {
    for (const auto& [shard, log] : disk->logs->now().logs) CheckSeal(shard, *disk, log);
  }
  for (const MemoryDisk* disk : disks) {
    for (const auto& [shard, log] : disk->logs->durable().logs) {
      if (shard == kMapShard || !map_.ParentOf(shard).has_value()) continue;
      CheckChild(shard, *disk, log);
      CheckNotOverwritten(shard, *disk, log);
    }
  }
}

void SplitChecker::CheckSeal(ShardId shard, const MemoryDisk& disk, const StoredLog& log) {
  const MemoryState* const state = StateOf(disk.states->now(), log.copy.state);
  if (state == nullptr) return;
  if (state->applied->sealed.has_value()) sealed_.try_emplace(shard, *state);
  const auto sealed = sealed_.find(shard);
  const raft::LogIndex index = state->applied->point.index;
  if (sealed == sealed_.end() || index < sealed->second.applied->sealed->index) return;
  if (!compared_.emplace(&disk, log.copy.state, index).second) return;
  if (const char* const part = DifferingPart(sealed->second, *state))
    Report("seal", shard, absl::StrCat("has changed its ", part));
}

void SplitChecker::CheckChild(ShardId shard, const MemoryDisk& disk, const StoredLog& log) {
  if (log.copy.start.index == raft::LogIndex() && log.entries.empty()) return;  // it waits for a snapshot
  const auto parent = sealed_.find(*map_.ParentOf(shard));
  if (parent == sealed_.end()) return Report("seal", shard, "has data, but its parent is not sealed");
  const raft::LogIndex seal = parent->second.applied->sealed->index;
  if (log.copy.start.index < seal) return Report("inheritance", shard, "has a log that does not continue its parent's");
  const MemoryState* const state = StateOf(disk.states->durable(), log.copy.state);
  if (state == nullptr) return Report("flush", shard, "has a log, but no durable state");
  if (state->applied->point.index != seal || !compared_.emplace(&disk, log.copy.state, seal).second) return;
  if (const char* const part = DifferingPart(HalfOf(parent->second, map_.RangeOf(shard)), *state))
    Report("inheritance", shard, absl::StrCat("begins with the wrong ", part));
}

void SplitChecker::CheckNotOverwritten(ShardId shard, const MemoryDisk& disk, const StoredLog& log) {
  const auto& tombstones = disk.logs->durable().tombstones;
  if (tombstones.contains(shard) && log.copy.replica <= tombstones.at(shard))
    Report("overwrite", shard, "has a replica that was erased");
  const std::pair now(log.hard_state.term, log.copy.start.index);
  if (now < std::exchange(reached_[{shard, log.copy.replica}], now))
    Report("overwrite", shard, "has a replica that forgot its votes or entries");
}

void SplitChecker::Report(const char* check, ShardId shard, const std::string& what) {
  if (finding_.empty()) finding_ = absl::StrCat(check, ": shard ", shard, " ", what);
}

std::string FindLeftover(const ShardMap& map, const MemoryDisk& disk) {
  std::map<StateId, ShardId> owners;
  for (const auto& [shard, log] : disk.logs->now().logs) owners[log.copy.state] = shard;
  for (const auto& [shard, state] : disk.logs->now().unfinished) owners[state] = shard;
  for (const auto& [id, state] : disk.states->now().states) {
    if (!owners.contains(id)) return absl::StrCat("leftover: state ", id.value(), " has no owner");
    const ShardId shard = owners[id];
    if (shard == kMapShard) continue;
    if (!map.IsLive(shard)) return absl::StrCat("leftover: a state of shard ", shard);
    const auto is_foreign = [slots = map.RangeOf(shard)](const auto& row) { return !IsWithin(slots, row.first); };
    bool foreign = std::ranges::any_of(state.records, is_foreign);
    for (const auto& [kind, rows] : state.system_rows) foreign |= std::ranges::any_of(rows, is_foreign);
    if (foreign) return absl::StrCat("leftover: shard ", shard, " has a row of another");
    if (!state.applied.has_value() || !state.applied->cleanup.done) continue;
    if (const char* const fault = FaultOfCleanup(state, map.RangeOf(shard))) {
      return absl::StrCat("cleanup: shard ", shard, " ", fault);
    }
  }
  return "";
}

}  // namespace troupe::sim
