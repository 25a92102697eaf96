#include "kvstore/replica/links/snapshot_meter.h"

#include <algorithm>

namespace troupe {

double SnapshotMeter::Count(const StateView::Piece& piece) {
  uint64_t bytes = 0;
  for (const AnswersRow& answers : piece.answers) bytes += answers.row.size();
  for (const KeyRecord& row : piece.records) {
    const uint64_t size = row.key.size() + row.record.value.size();
    bytes += size;
    if (row.kind == SystemKind::kNone) {
      ++keys_;
      key_bytes_ += size;
    } else {
      system_bytes_ += size;
    }
  }
  bytes_ += bytes;
  return bytes == 0 ? 0 : static_cast<double>(bytes) / static_cast<double>(bytes + RemainingBytes());
}

uint64_t SnapshotMeter::RemainingBytes() const {
  // The store's own total may be that of compressed files.
  const uint64_t extrapolated = keys_ == 0 ? 0 : key_bytes_ / keys_ * stats_.approximate_keys;
  const uint64_t total = std::max(stats_.approximate_bytes, extrapolated + stats_.actor_bytes);
  // Some kinds of rows are in neither, so the end never counts as near.
  return std::max(total - std::min(total, key_bytes_ + system_bytes_), bytes_ / 2);
}

}  // namespace troupe
