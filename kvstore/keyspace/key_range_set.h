// A union of key ranges, such as all that a user's roles allow.
#ifndef TROUPE_KVSTORE_KEYSPACE_KEY_RANGE_SET_H_
#define TROUPE_KVSTORE_KEYSPACE_KEY_RANGE_SET_H_

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/keyspace/key_bounds.h"

namespace troupe {

class KeyRangeSet {
 public:
  KeyRangeSet() = default;
  // The ranges may overlap, and come in any order.
  explicit KeyRangeSet(std::vector<KeyBounds> ranges) {
    std::ranges::sort(ranges, {}, &KeyBounds::begin);
    for (KeyBounds& range : ranges) {
      if (!range.EndsAfter(range.begin)) continue;
      const bool leaves_gap = ranges_.empty() || (!ranges_.back().end.empty() && ranges_.back().end < range.begin);
      if (leaves_gap) {
        ranges_.push_back(std::move(range));
      } else if (!EndsWithin(range, ranges_.back())) {
        ranges_.back().end = std::move(range.end);
      }
    }
  }

  // Ascending. None is empty, and each two have a gap between them.
  const std::vector<KeyBounds>& ranges() const { return ranges_; }

  // The range that has the key, or null.
  const KeyBounds* Find(std::string_view key) const {
    const auto after =
        std::ranges::partition_point(ranges_, [key](const KeyBounds& range) { return range.begin <= key; });
    if (after == ranges_.begin() || !std::prev(after)->EndsAfter(key)) return nullptr;
    return &*std::prev(after);
  }

  // An empty range is contained only if its first key is.
  bool Contains(const KeyBounds& keys) const {
    const KeyBounds* range = Find(keys.begin);
    return range != nullptr && EndsWithin(keys, *range);
  }

  bool Contains(const KeyRangeSet& other) const {
    return std::ranges::all_of(other.ranges_, [this](const KeyBounds& keys) { return Contains(keys); });
  }

 private:
  static bool EndsWithin(const KeyBounds& inner, const KeyBounds& outer) {
    return outer.end.empty() || (!inner.end.empty() && inner.end <= outer.end);
  }

  std::vector<KeyBounds> ranges_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_KEY_RANGE_SET_H_
