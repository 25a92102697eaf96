#include "kvstore/storage/bucket_reads.h"

#include <algorithm>
#include <utility>

#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr size_t kFirstBucketRead = 4 << 10;
constexpr size_t kReadAtOnce = 1 << 20;

// `last_key` is empty if no row was left to examine.
absl::StatusOr<BucketPage> FilterOrderedRows(StateView& view, int bucket, std::string_view after, size_t max_bytes) {
  // The old rows of a half-converted bucket begin at the boundary. Were `last_key` another bucket's key beyond that,
  // the next page would skip some of them.
  const auto before_boundary = [&](std::string_view key) { return view.layout().IsOrdered(bucket, key); };
  BucketPage page;
  if (!before_boundary(after)) return page;
  absl::StatusOr<StateView::Piece> piece = view.Read(OrderedPlace(after), max_bytes);
  if (!piece.ok()) return piece.status();
  std::vector<KeyRecord>& rows = piece->records;
  rows.resize(piece->ordered_records);
  const auto end = std::ranges::partition_point(rows, before_boundary, &KeyRecord::key);
  rows.erase(end, rows.end());
  if (rows.empty()) return page;
  page.last_key = rows.back().key;
  page.more = piece->next.starts_with(kOrderedPlaces) || view.layout().HasBucketRows(bucket);
  std::erase_if(rows, [bucket](const KeyRecord& row) { return SlotOf(row.key) / kSlotsPerBucket != bucket; });
  page.records = std::move(rows);
  return page;
}

absl::StatusOr<BucketPage> ReadBucketRows(StateView& view, int bucket, std::string_view after, size_t max_bytes) {
  // Read runs on into later buckets and the system rows, so a small bucket must not cost `max_bytes`.
  for (size_t bytes = std::min(kFirstBucketRead, max_bytes);; bytes = std::min(16 * bytes, max_bytes)) {
    absl::StatusOr<StateView::Piece> piece = ReadUserKeys(view, PlaceOf(bucket, after), bytes);
    if (!piece.ok()) return piece.status();
    const bool more = !piece->next.empty() && piece->next < PlaceOf(bucket + 1);
    if (more && bytes != max_bytes) continue;
    BucketPage page{.records = std::move(piece->records), .last_key = {}, .more = more};
    std::erase_if(page.records, [bucket](const KeyRecord& row) { return SlotOf(row.key) / kSlotsPerBucket != bucket; });
    if (!page.records.empty()) page.last_key = page.records.back().key;
    return page;
  }
}

}  // namespace

absl::StatusOr<StateView::Piece> ReadUserKeys(StateView& view, const std::string& from, size_t max_bytes) {
  absl::StatusOr<StateView::Piece> piece = view.Read(std::max(from, OrderedPlace()), max_bytes);
  if (!piece.ok()) return piece;
  std::erase_if(piece->records, [](const KeyRecord& row) { return row.kind != SystemKind::kNone; });
  if (piece->next >= PlaceOf(kBuckets)) piece->next.clear();
  return piece;
}

absl::StatusOr<BucketPage> ReadBucket(StateView& view, int bucket, std::string_view after, size_t max_bytes) {
  absl::StatusOr<BucketPage> page = FilterOrderedRows(view, bucket, after, max_bytes);
  if (!page.ok() || !page->last_key.empty() || !view.layout().HasBucketRows(bucket)) return page;
  return ReadBucketRows(view, bucket, after, max_bytes);
}

absl::StatusOr<std::optional<ContentHash>> HashBucket(StateView& view, int bucket, size_t max_filtered_bytes) {
  const size_t page_bytes = std::min(kReadAtOnce, max_filtered_bytes);
  ContentHash hash;
  std::string after;
  for (size_t bytes = 0; bytes < max_filtered_bytes || !view.layout().HasOrderedRows(bucket); bytes += page_bytes) {
    absl::StatusOr<BucketPage> page = ReadBucket(view, bucket, after, page_bytes);
    if (!page.ok()) return page.status();
    for (const KeyRecord& each : page->records) {
      hash.Add(each.key, each.record.value, each.record.version, each.record.expires != 0);
    }
    if (!page->more) return std::optional(hash);
    after = std::move(page->last_key);
  }
  return std::optional<ContentHash>();
}

}  // namespace troupe
