#include "kvstore/storage/rocksdb/rocksdb_state_sizes.h"

#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {

void StateSizes::Record(StateId state, const StateChange& change) {
  Parts added;
  for (const KeyWrite& write : change.writes) {
    if (!write.value.has_value()) continue;
    const bool is_history = write.kind == SystemKind::kHistory;
    uint64_t& part = write.kind == SystemKind::kNone ? added.keys : is_history ? added.history : added.other;
    part += write.key.size() + write.value->size();
  }
  MutexLock lock(mutex_);
  Known& known = states_[state];
  if (const auto& end = change.drop_system_rows_before; end.has_value() && end->kind == SystemKind::kHistory) {
    known.history_begin = end->key;
    known.unflushed.history = 0;
    known.tables_version = 0;
  }
  known.unflushed.keys += added.keys;
  known.unflushed.history += added.history;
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
    counted += known.unflushed.keys + known.unflushed.history + known.unflushed.other;
  }
  if (counted <= in_memtables) return;
  const double share = static_cast<double>(in_memtables) / static_cast<double>(counted);
  for (auto& [state, known] : states_) {
    for (uint64_t* part : {&known.unflushed.keys, &known.unflushed.history, &known.unflushed.other}) {
      *part = static_cast<uint64_t>(static_cast<double>(*part) * share);
    }
  }
}

StateSizes::Parts StateSizes::MeasureTables(StateId state, const std::string& history_begin) const {
  using state_rows::StateKey;
  using state_rows::SystemKey;
  const auto between = [this](const std::string& begin, const std::string& end) {
    const rocksdb::Range range(begin, end);
    uint64_t bytes = 0;
    return db_.GetApproximateSizes(&range, 1, &bytes).ok() ? bytes : 0;
  };
  const auto of_kind = [&](char kind) { return between(StateKey(kind, state), StateKey(kind, state + 1)); };
  const auto next_kind = static_cast<SystemKind>(static_cast<uint8_t>(SystemKind::kHistory) + 1);
  const std::string history_end = SystemKey(state, next_kind, "");
  return {.keys = of_kind(state_rows::kOrdered) + of_kind(state_rows::kData),
          .history = between(SystemKey(state, SystemKind::kHistory, history_begin), history_end),
          .other = between(StateKey(state_rows::kSystem, state), SystemKey(state, SystemKind::kHistory, "")) +
                   between(history_end, StateKey(state_rows::kSystem, state + 1)) + of_kind(state_rows::kExpiry)};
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
        known.in_tables = MeasureTables(state, known.history_begin);
      }
      if (const auto kept = states_.find(state); kept != states_.end()) {
        kept->second.in_tables = known.in_tables;
        if (kept->second.history_begin == known.history_begin) kept->second.tables_version = version;
      }
    }
    sizes[state] = {.keys = known.in_tables.keys + known.unflushed.keys,
                    .history = known.in_tables.history + known.unflushed.history,
                    .other = known.in_tables.other + known.unflushed.other};
  }
  return sizes;
}

}  // namespace troupe
