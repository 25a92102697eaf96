// A node's one budget for the actors that it has loaded to work off their stored messages. Without it, a backlog on
// disk would take as much memory as its windows of actors can hold, and would do so again after each restart.
//
// The budget decides only when further actors are loaded or started for stored work. An actor that has begun is never
// stopped, and no call waits for the budget. So whoever holds memory can finish, also if it asks other actors.
//
// Each type has a share, and so have the wakes from each shard's due index. A share may grow while it is smaller than
// the free part of the budget. So one share takes at most half of the budget, and a type whose workers hang leaves
// memory for the others.
//
// Read next: backlog.h, activation_table.h.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_MEMORY_H_
#define TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_MEMORY_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "actor/base/mutex.h"

namespace troupe::durable {

// Thread-safe.
class BacklogMemory {
 public:
  using Share = std::atomic<int64_t>;  // in bytes

  // What is reserved to load an actor whose size is unknown. Only a large outbox or journal, or an inbox that release
  // 0.7 has stored, needs more.
  static constexpr int64_t kUsualActorBytes = 1 << 20;

  explicit BacklogMemory(int64_t limit) : limit_(limit) {}

  // The reference stays valid.
  Share& ShareOf(std::string_view type) {
    MutexLock lock(mutex_);
    return by_type_[std::string(type)];
  }
  // Whether the share may take another actor, of any size. Each share can hold one, whatever the others have taken.
  bool HasRoom(const Share& share) const { return share < std::max(limit_ - used_, kUsualActorBytes); }
  // `bytes` is negative for a release.
  void Add(Share& share, int64_t bytes) {
    if (bytes == 0) return;
    share += bytes;
    used_ += bytes;
  }

 private:
  const int64_t limit_;
  std::atomic<int64_t> used_ = 0;
  Mutex mutex_;
  std::map<std::string, Share> by_type_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_MEMORY_H_
