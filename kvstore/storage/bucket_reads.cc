#include "kvstore/storage/bucket_reads.h"

#include <algorithm>
#include <vector>

#include "kvstore/keyspace/slots.h"

namespace troupe {

absl::StatusOr<StateView::Piece> ReadUserKeys(StateView& view, const std::string& from, size_t max_bytes) {
  absl::StatusOr<StateView::Piece> piece = view.Read(std::max(from, OrderedPlace()), max_bytes);
  if (!piece.ok()) return piece;
  std::erase_if(piece->records, [](const KeyRecord& row) { return row.kind != SystemKind::kNone; });
  if (piece->next >= PlaceOf(kBuckets)) piece->next.clear();
  return piece;
}

}  // namespace troupe
