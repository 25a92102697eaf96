#include "kvstore/storage/rocksdb/rocksdb_state_view.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "kvstore/keyspace/key_bounds.h"
#include "kvstore/storage/rocksdb/state_row_types.h"
#include "kvstore/storage/rocksdb/state_rows.h"

namespace troupe {
namespace {

using namespace state_rows;

// With fewer skipped tombstones, iterating is about as cheap as looking the keys up.
constexpr uint64_t kMinSparseTombstones = 16;
constexpr uint64_t kMinSparseTombstonesPerRow = 4;
// Values are stored beside their keys, so counting large ones reads much from the disk.
constexpr size_t kMaxCountedBytes = 32 << 20;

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
                                   .reverse = reverse,
                                   .lazy_witness = fill_cache};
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

absl::StatusOr<std::optional<Record>> RocksDbStateView::Find(const RowKey& row) {
  rocksdb::DB& db = snapshot_->db();
  const std::string key =
      row.kind == SystemKind::kNone ? DataKey(state_, layout_, row.key) : SystemKey(state_, row.kind, row.key);
  rocksdb::PinnableSlice stored;
  const rocksdb::Status found = db.Get(snapshot_->options(), db.DefaultColumnFamily(), key, &stored);
  if (found.IsNotFound()) return std::nullopt;
  if (!found.ok()) return ToStatus(found, "read", db.GetName());
  absl::StatusOr<Record> record = DecodeRecord(View(stored), /*with_value=*/true);
  if (!record.ok()) return record.status();
  return std::optional(*std::move(record));
}

absl::Status RocksDbStateView::VisitSystemRows(SystemKind kind, const std::string& from, const std::string& to,
                                               SystemRowVisitor visit) {
  const std::shared_ptr<CheckedScan> rows = snapshot_->Seek(SystemKey(state_, kind, from), SystemKey(state_, kind, to));
  for (; rows->Valid(); rows->Next()) {
    const std::string_view row = rows->value();
    if (const auto header = DecodeRecord(row, /*with_value=*/false); !header.ok()) return header.status();
    if (!visit(UserKey(*rows), row.substr(row.size() - ValueSize(row)))) break;
  }
  return rows->status();
}

// Collects the rows of a scan until its result has `more`.
class RocksDbStateView::PageBuilder {
 public:
  PageBuilder(const ScanRequest& request, const AppliedPoint& applied)
      : request_(request), result_{.revision = applied.revision, .clock = applied.clock} {}

  absl::Status Add(std::string_view key, std::string_view row) {
    ++rows_;
    const size_t left_out = !request_.keys_only && row.size() > request_.max_value_bytes ? row.size() : 0;
    absl::StatusOr<Record> record = DecodeRecord(row, !request_.keys_only && left_out == 0);
    if (!record.ok() || record->HasEnded(result_.clock)) return record.status();
    if (result_.counted < request_.count_first && counted_bytes_ < kMaxCountedBytes) {
      ++result_.counted;
      counted_bytes_ += key.size() + row.size();
      return absl::OkStatus();
    }
    bytes_ += key.size() + record->value.size();
    std::vector<KeyRecord>& entries = result_.entries;
    result_.more = entries.size() >= request_.max_entries || (!entries.empty() && bytes_ > request_.max_bytes);
    if (!result_.more) entries.push_back({std::string(key), *std::move(record), left_out, request_.kind});
    return absl::OkStatus();
  }

  bool has_every_row() const { return rows_ == result_.entries.size(); }
  ScanResult& result() { return result_; }

 private:
  const ScanRequest& request_;
  ScanResult result_;
  size_t rows_ = 0;
  size_t bytes_ = 0;
  size_t counted_bytes_ = 0;
};

absl::StatusOr<ScanResult> RocksDbStateView::Scan(SlotRange slots, const ScanRequest& request) {
  const bool cacheable = request.kind == SystemKind::kNone && layout_.ordered() && !request.after.has_value() &&
                         request.range == ScanRange() && SlotOfPrefix(request.prefix).has_value();
  const std::optional<std::set<std::string>> keys =
      cacheable ? sparse_.KeysOf(state_, applied_, request.prefix) : std::nullopt;
  PageBuilder page(request, applied_);
  const uint64_t skipped = SkippedTombstones();
  if (absl::Status read = keys.has_value() ? LookUp(*keys, page) : Iterate(slots, request, page); !read.ok())
    return read;
  const std::vector<KeyRecord>& rows = page.result().entries;
  const bool sparse = SkippedTombstones() - skipped >= kMinSparseTombstones + kMinSparseTombstonesPerRow * rows.size();
  if (cacheable && sparse && page.has_every_row()) sparse_.Add(state_, applied_, request.prefix, rows);
  return std::move(page.result());
}

absl::Status RocksDbStateView::LookUp(const std::set<std::string>& keys, PageBuilder& page) {
  rocksdb::DB& db = snapshot_->db();
  for (const std::string& key : keys) {
    rocksdb::PinnableSlice row;
    const rocksdb::Status found = db.Get(snapshot_->options(), db.DefaultColumnFamily(), OrderedKey(state_, key), &row);
    if (found.IsNotFound()) continue;
    if (!found.ok()) return ToStatus(found, "read", db.GetName());
    if (absl::Status added = page.Add(key, View(row)); !added.ok() || page.result().more) return added;
  }
  return absl::OkStatus();
}

absl::Status RocksDbStateView::Iterate(SlotRange slots, const ScanRequest& request, PageBuilder& page) {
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

  while (!cursors.empty()) {
    std::pop_heap(cursors.begin(), cursors.end(), is_later);
    CheckedScan& least = *cursors.back();
    if (absl::Status added = page.Add(UserKey(least), least.value()); !added.ok() || page.result().more) return added;
    least.Next();
    if (absl::Status settled = settle_last(); !settled.ok()) return settled;
  }
  return absl::OkStatus();
}

}  // namespace troupe
