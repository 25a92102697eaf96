#include "kvstore/storage/row_layout.h"

#include "kvstore/keyspace/slots.h"

namespace troupe {

std::string BucketBytes(int bucket) { return {static_cast<char>(bucket >> 8), static_cast<char>(bucket)}; }

bool RowLayout::IsOrdered(std::string_view key) const {
  if (boundary_.empty() || ordered()) return ordered();
  return IsOrdered(SlotOf(key) / kSlotsPerBucket, key);
}

bool RowLayout::HasOrderedRows(int bucket) const { return BucketBytes(bucket) < boundary_; }

bool RowLayout::HasBucketRows(int bucket) const { return boundary_ < BucketBytes(bucket + 1); }

}  // namespace troupe
