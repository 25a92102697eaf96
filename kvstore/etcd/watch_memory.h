// The memory of a node's watch streams and watches, which limits their number.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_MEMORY_H_
#define TROUPE_KVSTORE_ETCD_WATCH_MEMORY_H_

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "actor/base/mutex.h"

namespace troupe::etcd {

// Thread-safe. Make it with std::make_shared. One keyspace may have half.
class WatchMemory : public std::enable_shared_from_this<WatchMemory> {
 public:
  explicit WatchMemory(size_t limit) : limit_(limit) {}

  // Null if too little is left.
  std::shared_ptr<void> Reserve(const std::string& keyspace, size_t bytes) {
    const MutexLock lock(mutex_);
    if (total_ + bytes > limit_ || bytes > limit_ / 2) return nullptr;
    const auto share = shares_.try_emplace(keyspace).first;
    if (share->second + bytes > limit_ / 2) return nullptr;
    share->second += bytes;
    total_ += bytes;
    return {this, [self = shared_from_this(), share, bytes](void*) { self->Release(share, bytes); }};
  }

  // The highest usage of the node's limit and of each keyspace's.
  size_t PercentUsed() const {
    const MutexLock lock(mutex_);
    size_t used = total_;
    for (const auto& [keyspace, bytes] : shares_) used = std::max(used, 2 * bytes);
    return 100 * used / limit_;
  }

 private:
  using Shares = std::map<std::string, size_t>;

  void Release(Shares::iterator share, size_t bytes) {
    const MutexLock lock(mutex_);
    total_ -= bytes;
    share->second -= bytes;
    if (share->second == 0) shares_.erase(share);
  }

  const size_t limit_;
  mutable Mutex mutex_;
  size_t total_ TROUPE_GUARDED_BY(mutex_) = 0;
  Shares shares_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_MEMORY_H_
