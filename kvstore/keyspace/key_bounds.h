// The keys that a scan may still return, as one interval.
#ifndef TROUPE_KVSTORE_KEYSPACE_KEY_BOUNDS_H_
#define TROUPE_KVSTORE_KEYSPACE_KEY_BOUNDS_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "kvstore/keyspace/record.h"

namespace troupe {

// The smallest bytes that are above all that begin with the prefix; empty if there are none.
inline std::string EndOfPrefix(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xFF) prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

struct KeyBounds {
  std::string begin = {};  // included; it may be above `end`
  std::string end = {};    // excluded; empty for no bound

  bool EndsAfter(std::string_view key) const { return end.empty() || key < end; }
};

inline KeyBounds BoundsOf(const ScanRequest& scan) {
  KeyBounds bounds{std::max(scan.prefix, scan.range.from), EndOfPrefix(scan.prefix)};
  const auto end_at = [&bounds](const std::string& key) {
    if (!key.empty() && bounds.EndsAfter(key)) bounds.end = key;
  };
  end_at(scan.range.to);
  if (!scan.after.has_value()) return bounds;
  if (scan.range.reverse) {
    end_at(*scan.after);
  } else {
    // The smallest key after another one is that key and a zero byte.
    bounds.begin = std::max(bounds.begin, *scan.after + '\0');
  }
  return bounds;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_KEY_BOUNDS_H_
