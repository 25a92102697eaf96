// Finds the watchers of a change, at no cost for those that it does not match.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_INDEX_H_
#define TROUPE_KVSTORE_WATCH_WATCH_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/replica/commands/changes.h"

namespace troupe {

struct WatchSubscriber;
using WatcherId = uint64_t;

// The narrowest filter that matches all keys of both.
KeyFilter UnionOfFilters(const KeyFilter& a, const KeyFilter& b);

class WatchIndex {
 public:
  // The watchers with the same filter.
  using Group = std::map<WatcherId, WatchSubscriber*>;
  struct Match {
    const Group* group;
    std::vector<const KeyChange*> changes;  // in order, and never empty
  };

  void Add(const KeyFilter& filter, WatcherId id, WatchSubscriber* subscriber);
  void Remove(const KeyFilter& filter, WatcherId id);

  // The result points into `changes` and into the index.
  std::vector<Match> Find(const std::vector<KeyChange>& changes) const;
  // Widens `filter`, which may be absent, so that it includes all filters of the index.
  void Widen(std::optional<KeyFilter>& filter) const;

 private:
  using Groups = std::map<std::string, Group, std::less<>>;

  Groups keys_;
  Groups prefixes_;
  std::map<size_t, size_t> prefix_lengths_;  // the number of watchers for each length
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_INDEX_H_
