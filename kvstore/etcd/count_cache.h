// Remembers how many keys remain in the lists that clients are paging through. Every reply has an exact count, and
// counting the rest of the range for each would take quadratic time.
#ifndef TROUPE_KVSTORE_ETCD_COUNT_CACHE_H_
#define TROUPE_KVSTORE_ETCD_COUNT_CACHE_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "actor/base/mutex.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// Thread-safe. History never changes, so no entry goes stale.
class CountCache {
 public:
  struct List {
    uint64_t incarnation = 0;
    Position before;
    std::string range_end;

    auto operator<=>(const List&) const = default;
  };
  struct Remainder {
    std::string from_key;
    int64_t keys = 0;
  };

  // The nearest entry at or before the key. It is an earlier one if the client spreads its requests over the nodes.
  std::optional<Remainder> Find(const List& list, const std::string& key) const {
    MutexLock lock(mutex_);
    auto entry = counts_.upper_bound({list, key});
    if (entry == counts_.begin()) return std::nullopt;
    --entry;
    if (entry->first.first != list) return std::nullopt;
    return Remainder{entry->first.second, entry->second};
  }

  void Put(const List& list, const Remainder& remainder) {
    if (list.range_end.size() > kMaxEtcdKeyBytes) return;
    MutexLock lock(mutex_);
    const auto [entry, added] = counts_.try_emplace({list, remainder.from_key}, remainder.keys);
    if (added) oldest_first_.push_back(entry);
    if (counts_.size() <= kMaxEntries) return;
    counts_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }

 private:
  using Counts = std::map<std::pair<List, std::string>, int64_t>;
  static constexpr size_t kMaxEntries = 512;

  mutable Mutex mutex_;
  Counts counts_ TROUPE_GUARDED_BY(mutex_);
  std::deque<Counts::iterator> oldest_first_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_COUNT_CACHE_H_
