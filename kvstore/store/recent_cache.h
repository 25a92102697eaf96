// A bounded map that keeps the entries which were used recently.
#ifndef TROUPE_KVSTORE_STORE_RECENT_CACHE_H_
#define TROUPE_KVSTORE_STORE_RECENT_CACHE_H_

#include <cstddef>
#include <map>
#include <optional>
#include <utility>

#include "actor/base/mutex.h"

namespace troupe {

// Thread-safe.
template <typename Key, typename Value>
class RecentCache {
 public:
  std::optional<Value> Find(const Key& key) {
    MutexLock lock(mutex_);
    if (const auto found = recent_.find(key); found != recent_.end()) return found->second;
    const auto old = older_.extract(key);
    if (old.empty()) return std::nullopt;
    Insert(key, old.mapped());
    return old.mapped();
  }

  void Put(const Key& key, Value value) {
    MutexLock lock(mutex_);
    Insert(key, std::move(value));
  }

  void Erase(const Key& key) {
    MutexLock lock(mutex_);
    recent_.erase(key);
    older_.erase(key);
  }

 private:
  static constexpr size_t kEntriesPerGeneration = 16384;

  void Insert(const Key& key, Value value) TROUPE_REQUIRES(mutex_) {
    if (recent_.size() == kEntriesPerGeneration) older_ = std::exchange(recent_, {});
    recent_[key] = std::move(value);
  }

  Mutex mutex_;
  // When `recent_` is full it replaces `older_`, which evicts what was not used in between.
  std::map<Key, Value> recent_ TROUPE_GUARDED_BY(mutex_);
  std::map<Key, Value> older_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_RECENT_CACHE_H_
