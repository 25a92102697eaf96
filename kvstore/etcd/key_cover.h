// A few short key ranges that contain any number of given ones. Beyond its limits, it takes in nearby keys too.
#ifndef TROUPE_KVSTORE_ETCD_KEY_COVER_H_
#define TROUPE_KVSTORE_ETCD_KEY_COVER_H_

#include <cstddef>
#include <vector>

#include "kvstore/keyspace/key_bounds.h"

namespace troupe::etcd {

class KeyCover {
 public:
  static constexpr size_t kMaxRanges = 64;
  static constexpr size_t kMaxBoundBytes = 128;

  // The range must not be empty.
  void Add(const KeyBounds& keys);
  // Ascending and disjoint.
  const std::vector<KeyBounds>& ranges() const { return ranges_; }

 private:
  // Joins the two neighbours with the longest common prefix.
  void CloseSmallestGap();

  std::vector<KeyBounds> ranges_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_KEY_COVER_H_
