#include "kvstore/storage/rocksdb/state_row_types.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kvstore/storage/rocksdb/state_rows.h"
#include "kvstore/storage/rows.h"

namespace troupe::state_rows {
namespace {

// The old layout has no row, so that earlier formats stay as they are.
void WriteLayoutRow(StateId state, const RowLayout& layout, const StateChange& change, RowWriter& writer) {
  if (!change.layout.has_value()) return;
  const std::string key = StateKey(kLayout, state);
  if (layout == RowLayout()) return writer.Delete(key);
  writer.Put(key, layout.boundary());
  // An earlier attempt at a snapshot may have left old rows before this boundary, where no read would find them.
  if (change.replaces.has_value() && change.replaces->first.empty()) {
    writer.DeleteRange(StateKey(kData, state), StateKey(kData, state) + layout.boundary());
  }
}

void WriteAppliedRow(StateId state, const RowLayout& /*layout*/, const StateChange& change, RowWriter& writer) {
  if (change.applied.has_value()) return writer.Put(StateKey(kApplied, state), EncodeApplied(*change.applied));
  // A snapshot that was complete but not installed is being overwritten, and must not pass for complete meanwhile.
  if (change.replaces.has_value() && change.replaces->first.empty()) writer.Delete(StateKey(kApplied, state));
}

void WriteAnswerRows(StateId state, const RowLayout& /*layout*/, const StateChange& change, RowWriter& writer) {
  for (const AnswersRow& answers : change.answers) writer.Put(AnswersKey(state, answers.index), answers.row);
  if (change.drop_answers > raft::LogIndex()) {
    writer.DeleteRange(StateKey(kAnswers, state), AnswersKey(state, change.drop_answers + 1));
  }
}

absl::Status ReadAnswerRow(std::string_view key, std::string_view row, StateView::Piece& piece) {
  piece.answers.push_back({IndexOfAnswers(key), std::string(row)});
  return absl::OkStatus();
}

void WriteRecordRow(std::string_view key, const KeyWrite& write, RowWriter& writer) {
  if (!write.value.has_value()) return writer.Delete(key);
  writer.PutParts(key, EncodeRecordHeader(write), *write.value);
}

// The last write of each wanted row, sorted. A change is atomic, so nobody could see the earlier ones, such as an
// intent that it also deletes. And a memtable inserts a row much faster right after its neighbour.
std::vector<const KeyWrite*> LastWritesOf(const StateChange& change, absl::FunctionRef<bool(const KeyWrite&)> wanted) {
  std::vector<const KeyWrite*> writes;
  for (const KeyWrite& write : change.writes) {
    if (wanted(write)) writes.push_back(&write);
  }
  const auto row_of = [](const KeyWrite* write) { return std::tie(write->kind, write->key); };
  std::ranges::sort(writes, [&](const KeyWrite* a, const KeyWrite* b) {
    const auto order = row_of(a) <=> row_of(b);
    return order == 0 ? a > b : order < 0;  // the last write of a row comes first
  });
  const auto same_row = [&](const KeyWrite* a, const KeyWrite* b) { return row_of(a) == row_of(b); };
  writes.erase(std::unique(writes.begin(), writes.end(), same_row), writes.end());
  return writes;
}

template <char Kind>
void WriteDataRows(StateId state, const RowLayout& layout, const StateChange& change, RowWriter& writer) {
  const auto is_of_kind = [&layout](const KeyWrite& write) {
    return write.kind == SystemKind::kNone && layout.IsOrdered(write.key) == (Kind == kOrdered);
  };
  for (const KeyWrite* write : LastWritesOf(change, is_of_kind)) {
    WriteRecordRow(DataKey(state, layout, write->key), *write, writer);
  }
}

absl::Status ReadDataRow(std::string_view key, std::string_view row, StateView::Piece& piece) {
  absl::StatusOr<Record> record = DecodeRecord(row, /*with_value=*/true);
  if (!record.ok()) return record.status();
  piece.records.push_back({std::string(NameIn(key)), *std::move(record)});
  if (key.front() == kOrdered) ++piece.ordered_records;
  return absl::OkStatus();
}

void WriteSystemRows(StateId state, const RowLayout& /*layout*/, const StateChange& change, RowWriter& writer) {
  const auto is_system_row = [](const KeyWrite& write) { return write.kind != SystemKind::kNone; };
  for (const KeyWrite* write : LastWritesOf(change, is_system_row)) {
    WriteRecordRow(SystemKey(state, write->kind, write->key), *write, writer);
  }
  for (const auto& [kind, end] : change.drop_system_rows_before) {
    writer.DeleteRange(SystemKey(state, kind, ""), SystemKey(state, kind, end));
  }
}

absl::Status ReadSystemRow(std::string_view key, std::string_view row, StateView::Piece& piece) {
  absl::StatusOr<Record> record = DecodeRecord(row, /*with_value=*/true);
  if (!record.ok()) return record.status();
  piece.records.push_back({.key = std::string(NameIn(key)),
                           .record = *std::move(record),
                           .kind = static_cast<SystemKind>(key[kSystemHeader - 1])});
  return absl::OkStatus();
}

void WriteExpiryRows(StateId state, const RowLayout& /*layout*/, const StateChange& change, RowWriter& writer) {
  for (const Expiry& expiry : change.drop_expiries) writer.Delete(ExpiryKey(state, expiry.at, expiry.key));
  for (const KeyWrite& write : change.writes) {
    if (write.former_expires != 0) writer.Delete(ExpiryKey(state, write.former_expires, write.key));
    if (write.value.has_value() && write.expires != 0) writer.Put(ExpiryKey(state, write.expires, write.key), "");
  }
}

// Applied points and answers have memtable hints, which restrict their deletion (RowsOfEachBatch).
constexpr RowType kRowTypes[] = {
    {kLayout, RowType::Deletion::kOneRow, WriteLayoutRow, nullptr},
    {kApplied, RowType::Deletion::kOneRow, WriteAppliedRow, nullptr},
    {kAnswers, RowType::Deletion::kAsAWhole, WriteAnswerRows, ReadAnswerRow},
    {kOrdered, RowType::Deletion::kAnyRange, WriteDataRows<kOrdered>, ReadDataRow},
    {kData, RowType::Deletion::kAnyRange, WriteDataRows<kData>, ReadDataRow},
    {kSystem, RowType::Deletion::kAnyRange, WriteSystemRows, ReadSystemRow},
    {kExpiry, RowType::Deletion::kAnyRange, WriteExpiryRows, nullptr},
};
static_assert(std::ranges::adjacent_find(kRowTypes, std::greater_equal(), &RowType::kind) == std::end(kRowTypes));

void DeleteRowsOf(const RowType& type, StateId state, RowWriter& writer) {
  if (type.deletion == RowType::Deletion::kOneRow) return writer.Delete(StateKey(type.kind, state));
  writer.DeleteRange(StateKey(type.kind, state), StateKey(type.kind, state + 1));
}

}  // namespace

std::span<const RowType> RowTypes() { return kRowTypes; }

void DeleteBetween(StateId state, std::string_view from, std::string_view to, RowWriter& writer) {
  for (const RowType& type : kRowTypes) {
    if (type.read == nullptr) continue;
    if (type.deletion != RowType::Deletion::kAnyRange) {
      if (from.empty()) DeleteRowsOf(type, state, writer);
      continue;
    }
    if ((!from.empty() && from[0] > type.kind) || (!to.empty() && to[0] < type.kind)) continue;
    // A place is a key without its state.
    std::string begin = StateKey(type.kind, state);
    const std::string end =
        to.starts_with(type.kind) ? begin + std::string(to.substr(1)) : StateKey(type.kind, state + 1);
    if (from.starts_with(type.kind)) begin.append(from.substr(1));
    if (begin < end) writer.DeleteRange(begin, end);
  }
}

void DeleteState(StateId state, RowWriter& writer) {
  for (const RowType& type : kRowTypes) DeleteRowsOf(type, state, writer);
}

}  // namespace troupe::state_rows
