#include "kvstore/storage/rocksdb/rocksdb_state_sizes.h"

#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {

uint64_t& StateSizes::Parts::Of(SystemKind kind) {
  if (kind == SystemKind::kNone) return keys;
  if (kind == SystemKind::kHistory) return history;
  return kind == SystemKind::kChangeNote ? notes : other;
}

void StateSizes::Record(StateId state, const StateChange& change) {
  Parts added;
  for (const KeyWrite& write : change.writes) {
    if (write.value.has_value()) added.Of(write.kind) += write.key.size() + write.value->size();
  }
  MutexLock lock(mutex_);
  Known& known = states_[state];
  for (const auto& [kind, begin] : change.drop_system_rows_before) {
    known.begins[kind] = begin;
    known.unflushed.Of(kind) = 0;
    known.tables_version = 0;
  }
  known.unflushed.keys += added.keys;
  known.unflushed.history += added.history;
  known.unflushed.notes += added.notes;
  known.unflushed.other += added.other;
}

void StateSizes::Forget(StateId state) {
  MutexLock lock(mutex_);
  states_.erase(state);
}

// The counts cannot add up to more than the memtables hold. After a flush they do, and are scaled down.
void StateSizes::DiscountFlushedBytes() {
  const uint64_t in_memtables = UnflushedBytes(db_);
  MutexLock lock(mutex_);
  uint64_t counted = 0;
  for (const auto& [state, known] : states_) {
    counted += known.unflushed.keys + known.unflushed.history + known.unflushed.notes + known.unflushed.other;
  }
  if (counted <= in_memtables) return;
  const double share = static_cast<double>(in_memtables) / static_cast<double>(counted);
  for (auto& [state, known] : states_) {
    for (uint64_t* part :
         {&known.unflushed.keys, &known.unflushed.history, &known.unflushed.notes, &known.unflushed.other}) {
      *part = static_cast<uint64_t>(static_cast<double>(*part) * share);
    }
  }
}

StateSizes::Parts StateSizes::MeasureTables(StateId state, std::map<SystemKind, std::string> begins) const {
  using state_rows::StateKey;
  using state_rows::SystemKey;
  const auto between = [this](const std::string& begin, const std::string& end) {
    const rocksdb::Range range(begin, end);
    uint64_t bytes = 0;
    return db_.GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
  };
  const auto of_kind = [&](char kind) { return between(StateKey(kind, state), StateKey(kind, state + 1)); };
  static_assert(SystemKind::kHistory < SystemKind::kTxn && SystemKind::kTxn < SystemKind::kChangeNote);
  const auto from = [&](SystemKind kind) { return SystemKey(state, kind, ""); };
  const auto retained = [&](SystemKind kind) { return SystemKey(state, kind, begins[kind]); };
  return {.keys = of_kind(state_rows::kOrdered) + of_kind(state_rows::kData),
          .history = between(retained(SystemKind::kHistory), from(SystemKind::kTxn)),
          .notes = between(retained(SystemKind::kChangeNote), StateKey(state_rows::kSystem, state + 1)),
          .other = between(StateKey(state_rows::kSystem, state), from(SystemKind::kHistory)) +
                   between(from(SystemKind::kTxn), from(SystemKind::kChangeNote)) + of_kind(state_rows::kExpiry)};
}

std::map<StateId, StateSizes::Parts> StateSizes::Measure(const std::vector<StateId>& states) {
  DiscountFlushedBytes();
  uint64_t version = 0;
  (void)db_.GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  std::map<StateId, Parts> sizes;
  for (const StateId state : states) {
    MutexLock lock(mutex_);
    Known known = states_[state];
    if (known.tables_version != version) {
      {
        MutexUnlock unlock(mutex_);  // Record must not wait for the disk
        known.in_tables = MeasureTables(state, known.begins);
      }
      if (const auto kept = states_.find(state); kept != states_.end()) {
        kept->second.in_tables = known.in_tables;
        if (kept->second.begins == known.begins) kept->second.tables_version = version;
      }
    }
    sizes[state] = {.keys = known.in_tables.keys + known.unflushed.keys,
                    .history = known.in_tables.history + known.unflushed.history,
                    .notes = known.in_tables.notes + known.unflushed.notes,
                    .other = known.in_tables.other + known.unflushed.other};
  }
  return sizes;
}

}  // namespace troupe
