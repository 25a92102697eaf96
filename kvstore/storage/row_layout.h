// Where a state keeps its users' keys. Up to format 8 they are sorted by bucket and then by key, so a scan has to merge
// all buckets. From format 9 on they are sorted by key alone, in a row type of their own.
//
// A state is converted in place (layout_conversion.h). Its layout is a boundary in the old order: the keys before it
// have moved. So at any time each key has exactly one row, which is found without a search.
#ifndef TROUPE_KVSTORE_STORAGE_ROW_LAYOUT_H_
#define TROUPE_KVSTORE_STORAGE_ROW_LAYOUT_H_

#include <string>
#include <string_view>
#include <utility>

namespace troupe {

// A bucket as it stands before a key in the old order.
std::string BucketBytes(int bucket);

class RowLayout {
 public:
  // All keys are sorted by bucket.
  RowLayout() = default;
  // `boundary` is a bucket in two bytes and a key, or any other bytes that compare with those.
  explicit RowLayout(std::string boundary) : boundary_(std::move(boundary)) {}
  static RowLayout Ordered() { return RowLayout(std::string(kAfterAllBuckets)); }

  const std::string& boundary() const { return boundary_; }
  // Whether the conversion is complete.
  bool ordered() const { return boundary_ == kAfterAllBuckets; }
  // Whether the key belongs to the ordered rows.
  bool IsOrdered(std::string_view key) const;
  // The same for a key that is taken to be in this bucket.
  bool IsOrdered(int bucket, std::string_view key) const { return BucketBytes(bucket).append(key) < boundary_; }
  // Whether keys of this bucket may be among the ordered rows, and among the old ones.
  bool HasOrderedRows(int bucket) const;
  bool HasBucketRows(int bucket) const;

  bool operator==(const RowLayout&) const = default;

 private:
  static constexpr std::string_view kAfterAllBuckets = "\xff";

  std::string boundary_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROW_LAYOUT_H_
