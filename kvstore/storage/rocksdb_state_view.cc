#include "kvstore/storage/rocksdb_state_view.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <vector>

#include "kvstore/storage/rocksdb_checked_scan.h"
#include "kvstore/storage/state_row_types.h"
#include "kvstore/storage/state_rows.h"

namespace troupe {
namespace {

using namespace state_rows;

// The smallest bytes that are above all that begin with the prefix; empty if there are none.
std::string EndOfPrefix(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xFF) prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

// The records that a scan merges are those under these prefixes: each bucket, or one kind of system rows.
std::vector<std::string> PrefixesToScan(StateId state, SlotRange slots, SystemKind kind) {
  if (kind != SystemKind::kNone) return {SystemKey(state, kind, "")};
  std::vector<std::string> prefixes;
  for (int bucket = slots.first / kSlotsPerBucket; bucket <= slots.last / kSlotsPerBucket; ++bucket) {
    prefixes.push_back(BucketKey(state, bucket, ""));
  }
  return prefixes;
}

std::string_view UserKey(const CheckedScan& records) {
  return records.key().substr(records.key().front() == kSystem ? kSystemHeader : kDataHeader);
}

}  // namespace

absl::StatusOr<StateView::Piece> RocksDbStateView::Read(const std::string& from, size_t max_bytes) {
  Piece piece;
  size_t bytes = 0;
  // `from` is a key without its state.
  for (const RowType& type : RowTypes()) {
    const char kind = type.kind;
    if (type.read == nullptr || (!from.empty() && from[0] > kind)) continue;
    const std::string prefix = StateKey(kind, state_);
    const std::string first = !from.empty() && from[0] == kind ? prefix + from.substr(1) : prefix;
    CheckedScan scan(*db_, first, StateKey(kind, state_ + 1), {.snapshot = snapshot_.snapshot(), .fill_cache = false});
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
  // The smallest key after another one is that key and a zero byte.
  std::string first = request.prefix;
  if (request.after.has_value()) first = std::max(first, *request.after + '\0');
  const CheckedScanOptions options{.snapshot = snapshot_.snapshot()};

  std::vector<std::unique_ptr<CheckedScan>> cursors;  // a heap, with the cursor of the least key in front
  const auto is_later = [](const auto& a, const auto& b) { return UserKey(*a) > UserKey(*b); };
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
  for (const std::string& prefix : PrefixesToScan(state_, slots, request.kind)) {
    cursors.push_back(
        std::make_unique<CheckedScan>(*db_, prefix + first, EndOfPrefix(prefix + request.prefix), options));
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
