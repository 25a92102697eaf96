// Finds the ranges that may contain a key. Each range is filed under the longest prefix that all its keys share, so
// other keys and prefixes cost nothing, and any other range is a candidate only for keys near it.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_RANGE_INDEX_H_
#define TROUPE_KVSTORE_ETCD_MODEL_RANGE_INDEX_H_

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "kvstore/keyspace/key_bounds.h"

namespace troupe::etcd {

template <typename Value>
class RangeIndex {
 public:
  using Entries = std::multimap<std::string, Value, std::less<>>;
  struct Handle {
    typename Entries::iterator entry = {};
    bool single_key = false;
  };

  Handle Add(const KeyBounds& keys, Value value) {
    if (keys.end == keys.begin + '\0') return {keys_.emplace(keys.begin, value), true};
    const auto differs = std::mismatch(keys.begin.begin(), keys.begin.end(), keys.end.begin(), keys.end.end()).first;
    std::string prefix(keys.begin.begin(), differs);
    if (differs != keys.begin.end() && keys.end == EndOfPrefix(prefix + *differs)) prefix += *differs;
    ++prefix_lengths_[prefix.size()];
    return {prefixes_.emplace(prefix, value), false};
  }

  void Remove(Handle handle) {
    const size_t length = handle.entry->first.size();
    (handle.single_key ? keys_ : prefixes_).erase(handle.entry);
    if (!handle.single_key && --prefix_lengths_[length] == 0) prefix_lengths_.erase(length);
  }

  template <typename Visitor>
  void VisitCandidates(std::string_view key, Visitor visit) const {
    const auto visit_all = [&visit](const Entries& entries, std::string_view filed_under) {
      const auto end = entries.upper_bound(filed_under);
      for (auto entry = entries.lower_bound(filed_under); entry != end; ++entry) visit(entry->second);
    };
    visit_all(keys_, key);
    for (const auto& [length, ranges] : prefix_lengths_) {
      if (length > key.size()) break;
      visit_all(prefixes_, key.substr(0, length));
    }
  }

  template <typename Visitor>
  void VisitAll(Visitor visit) const {
    for (const auto& [key, value] : keys_) visit(value);
    for (const auto& [prefix, value] : prefixes_) visit(value);
  }

 private:
  Entries keys_;
  Entries prefixes_;
  std::map<size_t, size_t> prefix_lengths_;  // the number of ranges for each length
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_RANGE_INDEX_H_
