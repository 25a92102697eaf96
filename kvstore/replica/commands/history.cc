#include "kvstore/replica/commands/history.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kvstore/replica/commands/command.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::replica {
namespace {

// A page ends with the transaction that reaches either size. One transaction has less than 3 MiB of changes.
constexpr size_t kChangePageBytes = 512 << 10;
constexpr size_t kScannedBytesPerPage = 4 << 20;
constexpr size_t kRowsPerScan = 1000;
// About what a change takes beside its key and value, in a row or a message.
constexpr size_t kChangeOverheadBytes = 48;

KeyChange ChangeOf(const KeyWrite& write) {
  if (!write.value.has_value()) {
    return {.type = write.expired ? KeyChange::Type::kExpire : KeyChange::Type::kDelete, .key = write.key};
  }
  return {.key = write.key, .value = *write.value, .lease = LeaseOfExpires(write.expires)};
}

size_t BytesOf(const KeyChange& change) { return kChangeOverheadBytes + change.key.size() + change.value.size(); }

bool IsWanted(const KeyChange& change, const ReadChanges& read) {
  return read.filter.Matches(change.key) && (!read.loaded_through.has_value() || change.key <= *read.loaded_through);
}

// A row of the history, which accounts for the positions after `after` and through `position`.
struct HistoryRow {
  uint64_t after = 0;
  uint64_t position = 0;
  bool is_marker = false;
  KeyChange change = {};  // a marker has only `version` and `txn_continues`

  bool IsOwnChange(SlotRange slots) const { return !is_marker && slots.Contains(SlotOf(change.key)); }
};

// None if it is malformed.
std::optional<HistoryRow> ParseHistoryRow(const KeyRecord& row, size_t tag_bytes) {
  internal::v1::ShardChange stored;
  if (row.key.size() != tag_bytes + sizeof(uint64_t) || !stored.ParseFromString(row.record.value)) return std::nullopt;
  const uint64_t position = ReadBigEndian(row.key.substr(tag_bytes));
  const uint64_t positions = std::max<uint64_t>(stored.dropped_changes(), 1);
  if (positions > position) return std::nullopt;
  HistoryRow parsed{position - positions, position, stored.dropped_changes() != 0, DecodeChange(stored)};
  parsed.change.version = row.record.version;
  parsed.change.position = position;
  return parsed;
}

// `run` has consecutive rows.
std::string EncodeGapMarker(const std::vector<HistoryRow>& run) {
  internal::v1::ShardChange marker;
  marker.set_dropped_changes(run.back().position - run.front().after);
  // If any transaction ends in the run, the shard's own changes before and after it belong to different ones.
  marker.set_txn_continues(std::ranges::all_of(run, [](const HistoryRow& row) { return row.change.txn_continues; }));
  return marker.SerializeAsString();
}

}  // namespace

std::string ShardHistory::KeyOf(uint64_t position) const {
  std::string key = tag_;
  AppendBigEndian(key, position, 8);
  return key;
}

absl::StatusOr<ScanResult> ShardHistory::ScanRows(StateView& view, uint64_t after, size_t max_rows,
                                                  size_t max_bytes) const {
  return view.Scan(slots_, {.prefix = tag_,
                            .after = KeyOf(after),
                            .max_entries = max_rows,
                            .max_bytes = max_bytes,
                            .kind = SystemKind::kHistory});
}

void ShardHistory::Renew(AppliedPoint& applied) {
  HistoryExtent& extent = applied.history;
  if (!extent.enabled) {
    // Skipping a position invalidates the cursors from before the changes that were not recorded.
    const uint64_t start = extent.last + 1;
    extent = {.enabled = true, .trimmed = start, .last = start, .mark = start, .marked_at = applied.clock};
  }
  extent.renewed_at = applied.clock;
}

void ShardHistory::Record(size_t first, bool atomic, StateChange& change, std::vector<KeyChange>& recorded) const {
  HistoryExtent& extent = change.applied->history;
  if (!extent.enabled) return;
  size_t end = change.writes.size();
  while (end > first && change.writes[end - 1].kind != SystemKind::kNone) --end;
  for (size_t i = first; i < end; ++i) {
    if (change.writes[i].kind != SystemKind::kNone) continue;
    KeyChange& added = recorded.emplace_back(ChangeOf(change.writes[i]));
    added.txn_continues = atomic && i + 1 < end;
    internal::v1::ShardChange row;
    EncodeChange(added, row);
    added.version = change.writes[i].revision;
    added.position = ++extent.last;
    extent.bytes_since_mark += BytesOf(added);
    change.writes.push_back({.key = KeyOf(added.position),
                             .value = row.SerializeAsString(),
                             .revision = added.version,
                             .kind = SystemKind::kHistory});
  }
}

void ShardHistory::DropThrough(uint64_t position, StateChange& change) const {
  if (std::exchange(change.applied->history.trimmed, position) == position) return;
  change.drop_system_rows_before[SystemKind::kHistory] = KeyOf(position + 1);
}

// Whole generations are dropped, because each deleted range slows reads a little, and because that needs no read.
void ShardHistory::Trim(StateChange& change, LimitScale scale) const {
  HistoryExtent& extent = change.applied->history;
  const uint64_t clock = change.applied->clock;
  if (!extent.enabled) return;
  if (clock > extent.renewed_at + kHistoryLapseMs) {
    extent.enabled = false;
    return DropThrough(extent.last, change);
  }
  if (clock < extent.marked_at + kHistoryRetentionMs && extent.bytes_since_mark < kHistoryRetentionBytes * scale.memory)
    return;
  DropThrough(extent.mark, change);
  extent.mark = extent.last;
  extent.marked_at = clock;
  extent.bytes_since_mark = 0;
}

void ShardHistory::TrimEarly(uint64_t position, StateChange& change) const {
  HistoryExtent& extent = change.applied->history;
  if (!extent.enabled || position <= extent.trimmed || position > extent.last) return;
  DropThrough(position, change);
  extent.mark = std::max(extent.mark, position);
  change.frees_space = true;
}

absl::StatusOr<uint64_t> ShardHistory::DropForeignChanges(StateView& view, Stretch stretch,
                                                          std::vector<KeyWrite>& writes) const {
  uint64_t reached = std::max(stretch.after, view.applied().history.trimmed);
  if (reached >= stretch.through) return stretch.through;
  const absl::StatusOr<ScanResult> rows = ScanRows(view, reached, stretch.max_rows, stretch.max_bytes);
  if (!rows.ok()) return rows.status();
  std::vector<HistoryRow> run;
  const auto end_run = [&] {
    if (run.size() > 1 || (run.size() == 1 && !run.front().is_marker)) {
      for (const HistoryRow& row : run) {
        writes.push_back({.key = KeyOf(row.position), .revision = row.change.version, .kind = SystemKind::kHistory});
      }
      writes.back().value = EncodeGapMarker(run);
    }
    run.clear();
  };
  for (const KeyRecord& stored : rows->entries) {
    std::optional<HistoryRow> row = ParseHistoryRow(stored, tag_.size());
    const bool drops = row.has_value() && !row->IsOwnChange(slots_);
    // No marker may cover a row that is lost or malformed, or reads would miss the damage.
    if (!drops || row->after != reached) end_run();
    reached = row.has_value() ? row->position : reached + 1;
    if (drops) run.push_back(*std::move(row));
  }
  end_run();
  return rows->more ? std::min(reached, stretch.through) : stretch.through;
}

absl::Status ShardHistory::CheckPosition(const HistoryExtent& extent, uint64_t position) {
  if (extent.enabled && extent.trimmed <= position && position <= extent.last) return absl::OkStatus();
  return absl::OutOfRangeError("the changes after this position are no longer retained");
}

absl::StatusOr<ChangePage> ShardHistory::Read(StateView& view, const ReadChanges& read) const {
  const HistoryExtent& extent = view.applied().history;
  ChangePage page{.position = read.after == 0 ? extent.last : read.after};
  if (absl::Status retained = CheckPosition(extent, page.position); !retained.ok()) return retained;
  size_t page_bytes = 0, scanned_bytes = 0;
  while (page.position < extent.last) {
    const absl::StatusOr<ScanResult> rows = ScanRows(view, page.position, kRowsPerScan, kChangePageBytes);
    if (!rows.ok()) return rows.status();
    if (rows->entries.empty()) return absl::DataLossError("the history of changes ends too early");
    for (const KeyRecord& stored : rows->entries) {
      std::optional<HistoryRow> row = ParseHistoryRow(stored, tag_.size());
      // A read may begin within the run of a gap marker.
      if (!row.has_value() || row->after > page.position) {
        return absl::DataLossError("a row of the history of changes is missing or malformed");
      }
      page.position = row->position;
      const bool may_end = !row->change.txn_continues;
      scanned_bytes += BytesOf(row->change);
      // Until its cleanup, a child of a split also has the changes of its sibling's keys.
      if (IsWanted(row->change, read) && row->IsOwnChange(slots_)) {
        page_bytes += BytesOf(page.changes.emplace_back(std::move(row->change)));
      }
      if (may_end && (page_bytes >= kChangePageBytes || scanned_bytes >= kScannedBytesPerPage)) {
        page.more = page.position < extent.last;
        return page;
      }
    }
  }
  if (absl::Status loaded = ReadInitialKeys(view, read, page); !loaded.ok()) return loaded;
  return page;
}

absl::Status ShardHistory::ReadInitialKeys(StateView& view, const ReadChanges& read, ChangePage& page) const {
  if (!read.loaded_through.has_value()) return absl::OkStatus();
  const KeyFilter& filter = read.filter;
  const uint16_t slot = SlotOf(filter.key);
  absl::StatusOr<ScanResult> keys =
      view.Scan(filter.is_prefix ? slots_ : SlotRange{slot, slot}, {.prefix = filter.key,
                                                                    .after = read.loaded_through,
                                                                    .max_entries = filter.is_prefix ? kRowsPerScan : 1,
                                                                    .max_bytes = kChangePageBytes});
  if (!keys.ok()) return keys.status();
  page.initial = std::move(keys->entries);
  std::erase_if(page.initial, [&](const KeyRecord& each) { return !filter.Matches(each.key); });
  page.initial_complete = !keys->more || !filter.is_prefix;
  return absl::OkStatus();
}

}  // namespace troupe::replica
