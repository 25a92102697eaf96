// Scans a shard without the rows that a SkipHint describes.
#ifndef TROUPE_KVSTORE_REPLICA_READS_SKIPPING_SCAN_H_
#define TROUPE_KVSTORE_REPLICA_READS_SKIPPING_SCAN_H_

#include <cstddef>

#include "absl/status/statusor.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Bounds the work of one scan.
inline constexpr size_t kMaxSkippedBytes = 16 << 20;

// Like StateView::Scan, but the rows that `more` announces may all be ones to skip. Values that are malformed, or left
// out for their size, count as having the required field.
absl::StatusOr<ScanResult> ScanSkipping(StateView& view, SlotRange slots, const ScanRequest& request,
                                        const SkipHint& skip);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_READS_SKIPPING_SCAN_H_
