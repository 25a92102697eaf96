#include "kvstore/storage/bucket_reads.h"

#include <algorithm>

namespace troupe {
namespace {

constexpr size_t kFirstBucketRead = 4 << 10;
constexpr size_t kReadAtOnce = 1 << 20;

}  // namespace

absl::StatusOr<StateView::Piece> ReadBucket(StateView& view, int bucket, const std::string& from, size_t max_bytes) {
  // Read runs on into later buckets and the system rows, so a small bucket must not cost `max_bytes`.
  for (size_t bytes = std::min(kFirstBucketRead, max_bytes);; bytes = std::min(16 * bytes, max_bytes)) {
    absl::StatusOr<StateView::Piece> piece = view.Read(from, bytes);
    if (!piece.ok()) return piece;
    const auto end = std::find_if(piece->records.begin(), piece->records.end(), [bucket](const KeyRecord& record) {
      return record.kind != SystemKind::kNone || SlotOf(record.key) / kSlotsPerBucket != bucket;
    });
    const bool ends_here = end != piece->records.end() || piece->next >= PlaceOf(bucket + 1);
    piece->records.erase(end, piece->records.end());
    if (ends_here) piece->next.clear();
    if (piece->next.empty() || bytes == max_bytes) return piece;
  }
}

absl::StatusOr<ContentHash> HashBucket(StateView& view, int bucket) {
  ContentHash hash;
  std::string from = PlaceOf(bucket);
  do {
    const absl::StatusOr<StateView::Piece> piece = ReadBucket(view, bucket, from, kReadAtOnce);
    if (!piece.ok()) return piece.status();
    for (const KeyRecord& each : piece->records) {
      hash.Add(each.key, each.record.value, each.record.version, each.record.expires != 0);
    }
    from = piece->next;
  } while (!from.empty());
  return hash;
}

}  // namespace troupe
