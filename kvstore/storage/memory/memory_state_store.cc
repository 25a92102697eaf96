#include "kvstore/storage/memory/memory_state_store.h"

#include <utility>

#include "kvstore/keyspace/key_bounds.h"

namespace troupe {
namespace {

const std::map<std::string, Record>& RecordsOf(const MemoryState& state, SystemKind kind) {
  static const std::map<std::string, Record> nothing;
  if (kind == SystemKind::kNone) return state.records;
  const auto found = state.system_rows.find(kind);
  return found == state.system_rows.end() ? nothing : found->second;
}

const MemoryState& Find(const MemoryStates& states, StateId state) {
  static const MemoryState nothing;
  const auto found = states.states.find(state);
  return found == states.states.end() ? nothing : found->second;
}

std::vector<AnswersRow> RowsOf(const MemoryState& state) {
  std::vector<AnswersRow> rows;
  for (const auto& [index, row] : state.answers) rows.push_back({index, row});
  return rows;
}

class MemoryStateView final : public StateView {
 public:
  explicit MemoryStateView(MemoryState state)
      : state_(std::move(state)), applied_(state_.applied.value_or(AppliedPoint())) {}

  const AppliedPoint& applied() const override { return applied_; }
  const RowLayout& layout() const override { return state_.layout; }
  absl::StatusOr<std::optional<Record>> Find(const RowKey& row) override {
    const std::map<std::string, Record>& records = RecordsOf(state_, row.kind);
    const auto found = records.find(row.key);
    return found == records.end() ? std::nullopt : std::optional(found->second);
  }
  absl::StatusOr<ScanResult> Scan(SlotRange slots, const ScanRequest& request) override {
    const std::map<std::string, Record>& records = RecordsOf(state_, request.kind);
    ScanResult result{.revision = applied_.revision, .clock = applied_.clock};
    size_t bytes = 0;
    const KeyBounds bounds = BoundsOf(request);
    if (!bounds.EndsAfter(bounds.begin)) return result;
    auto first = records.lower_bound(bounds.begin);
    auto last = bounds.end.empty() ? records.end() : records.lower_bound(bounds.end);
    while (first != last) {
      const auto& [key, record] = request.range.reverse ? *--last : *first++;
      if (const uint16_t slot = SlotOf(key); slot < slots.first || slot > slots.last) continue;
      if (record.HasEnded(applied_.clock)) continue;
      if (result.counted < request.count_first) {
        ++result.counted;
        continue;
      }
      const size_t left_out =
          !request.keys_only && record.value.size() > request.max_value_bytes ? record.value.size() : 0;
      const std::string value = request.keys_only || left_out > 0 ? std::string() : record.value;
      bytes += key.size() + value.size();
      if (result.entries.size() >= request.max_entries || (!result.entries.empty() && bytes > request.max_bytes)) {
        result.more = true;
        break;
      }
      result.entries.push_back({key, {value, record.version, record.expires}, left_out, request.kind});
    }
    return result;
  }
  absl::StatusOr<Piece> Read(const std::string& from, size_t max_bytes) override {
    Piece piece;
    size_t bytes = 0;
    // They are few, and come with the first piece.
    if (from.empty()) piece.answers = RowsOf(state_);
    if (by_place_.empty()) {
      AddPlaces(SystemKind::kNone);
      for (const auto& [kind, rows] : state_.system_rows) AddPlaces(kind);
    }
    for (auto next = by_place_.lower_bound(from); next != by_place_.end(); ++next) {
      if (bytes >= max_bytes && !piece.records.empty()) {
        piece.next = next->first;
        break;
      }
      const auto& [kind, key] = next->second;
      const Record& record = RecordsOf(state_, kind).at(key);
      bytes += key.size() + record.value.size();
      piece.records.push_back({.key = key, .record = record, .kind = kind});
      if (next->first.starts_with(kOrderedPlaces)) ++piece.ordered_records;
    }
    return piece;
  }

 private:
  void AddPlaces(SystemKind kind) {
    for (const auto& [key, record] : RecordsOf(state_, kind))
      by_place_.emplace(PlaceOfRow(state_.layout, kind, key), RowKey(key, kind));
  }

  const MemoryState state_;
  const AppliedPoint applied_;
  std::map<std::string, RowKey> by_place_;  // empty before the first Read
};

}  // namespace

void MemoryStates::Apply(const Operation& operation) {
  if (operation.drop) {
    states.erase(operation.state);
    return;
  }
  MemoryState& state = states[operation.state];
  if (operation.change.layout.has_value()) state.layout = *operation.change.layout;
  if (const auto& replaces = operation.change.replaces; replaces.has_value()) {
    const auto erase_replaced = [&](SystemKind kind, std::map<std::string, Record>& records) {
      std::erase_if(records, [&](const auto& each) {
        const std::string place = PlaceOfRow(state.layout, kind, each.first);
        return place >= replaces->first && (replaces->second.empty() || place < replaces->second);
      });
    };
    erase_replaced(SystemKind::kNone, state.records);
    for (auto& [kind, rows] : state.system_rows) erase_replaced(kind, rows);
    if (replaces->first.empty()) {
      state.answers.clear();
      state.applied.reset();
    }
  }
  for (const Expiry& expiry : operation.change.drop_expiries) state.expiries.erase({expiry.at, expiry.key});
  for (const KeyWrite& write : operation.change.writes) {
    if (write.former_expires != 0) state.expiries.erase({write.former_expires, write.key});
    auto& records = write.kind == SystemKind::kNone ? state.records : state.system_rows[write.kind];
    if (write.value.has_value()) {
      records[write.key] = {*write.value, write.revision, write.expires};
      if (write.expires != 0) state.expiries.emplace(write.expires, write.key);
    } else {
      records.erase(write.key);
    }
  }
  for (const auto& [kind, end] : operation.change.drop_system_rows_before) {
    auto& rows = state.system_rows[kind];
    rows.erase(rows.begin(), rows.lower_bound(end));
  }
  // Equal states must compare equal, whatever rows they once had.
  std::erase_if(state.system_rows, [](const auto& kind) { return kind.second.empty(); });
  if (operation.change.applied.has_value()) state.applied = operation.change.applied;
  for (const AnswersRow& row : operation.change.answers) state.answers[row.index] = row.row;
  state.answers.erase(state.answers.begin(), state.answers.upper_bound(operation.change.drop_answers));
}

absl::Status MemoryStateStore::Apply(StateId state, const StateChange& change) {
  sizes_.erase(state);
  disk_->Do({.state = state, .change = change});
  return absl::OkStatus();
}

absl::Status MemoryStateStore::Import(StateId state, const StateChange& change) {
  const absl::Status applied = Apply(state, change);
  return applied.ok() ? Flush() : applied;
}

absl::StatusOr<StateReading> MemoryStateStore::Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) {
  const MemoryState& content = Find(disk_->now(), state);
  StateReading reading{.records = std::vector<std::optional<Record>>(keys.size())};
  if (from == ReadFrom::kDisk && content.applied.has_value()) {
    reading.revision = content.applied->revision;
    reading.clock = content.applied->clock;
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    const std::map<std::string, Record>& records = RecordsOf(content, keys[i].kind);
    if (auto found = records.find(keys[i].key); found != records.end()) reading.records[i] = found->second;
  }
  return reading;
}

absl::StatusOr<std::unique_ptr<StateView>> MemoryStateStore::OpenView(StateId state) {
  return std::make_unique<MemoryStateView>(Find(disk_->now(), state));
}

bool MemoryStateStore::IsOrdered(StateId state) const { return Find(disk_->now(), state).layout.ordered(); }

absl::StatusOr<std::vector<AnswersRow>> MemoryStateStore::Answers(StateId state) {
  return RowsOf(Find(disk_->now(), state));
}

absl::StatusOr<std::vector<Expiry>> MemoryStateStore::ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                                      size_t most) {
  const auto& all = Find(disk_->now(), state).expiries;
  std::vector<Expiry> found;
  for (auto next = all.lower_bound({from, ""}); next != all.end() && next->first <= last && found.size() < most;
       ++next) {
    found.push_back({next->first, next->second});
  }
  return found;
}

absl::StatusOr<std::optional<AppliedPoint>> MemoryStateStore::Applied(StateId state) {
  return Find(disk_->now(), state).applied;
}

absl::StatusOr<std::optional<AppliedPoint>> MemoryStateStore::Flushed(StateId state) {
  return Find(disk_->durable(), state).applied;
}

absl::Status MemoryStateStore::Flush() {
  disk_->Sync();
  return absl::OkStatus();
}

absl::StatusOr<std::vector<StateId>> MemoryStateStore::States() {
  std::vector<StateId> states;
  for (const auto& [state, content] : disk_->now().states) states.push_back(state);
  return states;
}

absl::Status MemoryStateStore::Drop(StateId state) {
  sizes_.erase(state);
  disk_->Do({.state = state, .drop = true});
  return absl::OkStatus();
}

StateSize MemoryState::Size() const {
  const auto bytes_of = [](const std::map<std::string, Record>& rows) {
    uint64_t bytes = 0;
    for (const auto& [key, record] : rows) bytes += key.size() + record.value.size();
    return bytes;
  };
  StateSize size{.bytes = bytes_of(records),
                 .history_bytes = bytes_of(RecordsOf(*this, SystemKind::kHistory)) +
                                  bytes_of(RecordsOf(*this, SystemKind::kChangeNote))};
  for (const auto& [kind, rows] : system_rows) size.bytes += bytes_of(rows);
  return size;
}

std::map<StateId, StateSize> MemoryStateStore::Sizes(const std::vector<StateId>& states) {
  std::map<StateId, StateSize> sizes;
  for (const StateId state : states) {
    const auto [known, is_new] = sizes_.try_emplace(state);
    if (is_new) known->second = Find(disk_->now(), state).Size();
    sizes.insert(*known);
  }
  return sizes;
}

absl::StatusOr<StateStats> MemoryStateStore::Stats(const std::vector<StateId>& states) {
  StateStats stats;
  for (const StateId state : states) {
    const MemoryState& content = Find(disk_->now(), state);
    stats.approximate_keys += content.records.size();
    for (const auto& [key, record] : content.records) stats.approximate_bytes += key.size() + record.value.size();
    for (const SystemKind kind : {SystemKind::kActor, SystemKind::kEtcd}) {
      for (const auto& [key, row] : RecordsOf(content, kind)) stats.actor_bytes += key.size() + row.value.size();
    }
  }
  stats.approximate_bytes += stats.actor_bytes;
  return stats;
}

}  // namespace troupe
