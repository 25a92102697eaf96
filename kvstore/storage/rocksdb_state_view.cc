#include "kvstore/storage/rocksdb_state_view.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

#include "kvstore/keyspace/key_bounds.h"
#include "kvstore/storage/state_row_types.h"
#include "kvstore/storage/state_rows.h"

namespace troupe {
namespace {

using namespace state_rows;

// The records that a scan merges are those under these prefixes: the ordered rows and each bucket that is not
// converted, or one kind of system rows.
std::vector<std::string> PrefixesToScan(StateId state, const RowLayout& layout, SlotRange slots, SystemKind kind) {
  if (kind != SystemKind::kNone) return {SystemKey(state, kind, "")};
  std::vector<std::string> prefixes;
  if (layout.HasOrderedRows(slots.first / kSlotsPerBucket)) prefixes.push_back(OrderedKey(state, ""));
  for (int bucket = slots.first / kSlotsPerBucket; bucket <= slots.last / kSlotsPerBucket; ++bucket) {
    if (layout.HasBucketRows(bucket)) prefixes.push_back(BucketKey(state, bucket, ""));
  }
  return prefixes;
}

std::string_view UserKey(const CheckedScan& records) { return NameIn(records.key()); }

}  // namespace

rocksdb::ReadOptions ViewSnapshot::options() {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_.snapshot();
  return options;
}

std::shared_ptr<CheckedScan> ViewSnapshot::Seek(std::string_view begin, std::string end, bool fill_cache,
                                                bool reverse) {
  if (fill_cache && cursor_.use_count() == 1 && cursor_->status().ok()) {
    cursor_->Seek(begin, std::move(end), reverse);
    return cursor_;
  }
  // A pass over a whole state, which does not fill the cache, is not repeated often enough to be worth a compaction.
  const CheckedScanOptions options{.snapshot = snapshot_.snapshot(),
                                   .fill_cache = fill_cache,
                                   .slow_ranges = fill_cache ? &slow_ranges_ : nullptr,
                                   .reverse = reverse};
  auto cursor = std::make_shared<CheckedScan>(db_, begin, std::move(end), options);
  if (keeps_cursor_ && fill_cache) cursor_ = cursor;
  return cursor;
}

absl::StatusOr<StateView::Piece> RocksDbStateView::Read(const std::string& from, size_t max_bytes) {
  Piece piece;
  size_t bytes = 0;
  // `from` is a key without its state.
  for (const RowType& type : RowTypes()) {
    const char kind = type.kind;
    if (type.read == nullptr || (!from.empty() && from[0] > kind)) continue;
    const std::string prefix = StateKey(kind, state_);
    std::string first = !from.empty() && from[0] == kind ? prefix + from.substr(1) : prefix;
    // Converted rows are deleted by range, and slow to step over until they are compacted.
    if (kind == kData) first = std::max(first, prefix + layout_.boundary());
    const std::shared_ptr<CheckedScan> cursor =
        snapshot_->Seek(first, StateKey(kind, state_ + 1), /*fill_cache=*/false);
    CheckedScan& scan = *cursor;
    for (; scan.Valid(); scan.Next()) {
      if (bytes >= max_bytes) {
        piece.next = kind + std::string(scan.key().substr(prefix.size()));
        return piece;
      }
      bytes += scan.key().size() + scan.value().size();
      if (absl::Status read = type.read(scan.key(), scan.value(), piece); !read.ok()) return read;
    }
    if (!scan.status().ok()) return scan.status();
  }
  return piece;
}

absl::StatusOr<ScanResult> RocksDbStateView::Scan(SlotRange slots, const ScanRequest& request) {
  const KeyBounds bounds = BoundsOf(request);
  const bool reverse = request.range.reverse;
  std::vector<std::shared_ptr<CheckedScan>> cursors;  // a heap, with the cursor of the next key in front
  const auto is_later = [reverse](const auto& a, const auto& b) {
    return reverse ? UserKey(*a) < UserKey(*b) : UserKey(*a) > UserKey(*b);
  };
  // Puts the last cursor where it belongs, or removes it at its end.
  const auto settle_last = [&] {
    const CheckedScan& last = *cursors.back();
    if (last.Valid()) {
      std::push_heap(cursors.begin(), cursors.end(), is_later);
      return absl::OkStatus();
    }
    absl::Status status = last.status();
    cursors.pop_back();
    return status;
  };
  const std::optional<uint16_t> only = SlotOfPrefix(request.prefix);
  if (only.has_value() && slots.first <= *only && *only <= slots.last) slots = {*only, *only};
  for (const std::string& prefix : PrefixesToScan(state_, layout_, slots, request.kind)) {
    std::string begin = prefix + bounds.begin, end = bounds.end.empty() ? EndOfPrefix(prefix) : prefix + bounds.end;
    if (prefix.front() == kData) begin = std::max(begin, StateKey(kData, state_) + layout_.boundary());
    if (begin >= end) continue;
    cursors.push_back(snapshot_->Seek(begin, std::move(end), /*fill_cache=*/true, reverse));
    if (absl::Status settled = settle_last(); !settled.ok()) return settled;
  }

  ScanResult result{.revision = applied_.revision, .clock = applied_.clock};
  size_t bytes = 0;
  const auto pass_least = [&] {
    cursors.back()->Next();
    return settle_last();
  };
  while (!cursors.empty()) {
    std::pop_heap(cursors.begin(), cursors.end(), is_later);
    const CheckedScan& least = *cursors.back();
    const std::string_view row = least.value();
    const size_t left_out = !request.keys_only && row.size() > request.max_value_bytes ? row.size() : 0;
    absl::StatusOr<Record> record = DecodeRecord(row, !request.keys_only && left_out == 0);
    if (!record.ok()) return record.status();
    if (record->HasEnded(applied_.clock)) {
      if (absl::Status passed = pass_least(); !passed.ok()) return passed;
      continue;
    }
    bytes += UserKey(least).size() + record->value.size();
    if (result.entries.size() >= request.max_entries || (!result.entries.empty() && bytes > request.max_bytes)) {
      result.more = true;
      break;
    }
    result.entries.push_back({std::string(UserKey(least)), *std::move(record), left_out, request.kind});
    if (absl::Status passed = pass_least(); !passed.ok()) return passed;
  }
  return result;
}

}  // namespace troupe
