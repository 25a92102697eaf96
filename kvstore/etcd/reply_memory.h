// Memory for replies whose size is unknown until their last page has been read.
//
// Replies grow within a shared pool. Once it is full, they would all wait for each other, so one at a time may leave
// the pool and grow without waiting. Together they hold at most the pool and one largest reply.
#ifndef TROUPE_KVSTORE_ETCD_REPLY_MEMORY_H_
#define TROUPE_KVSTORE_ETCD_REPLY_MEMORY_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <utility>

#include "actor/base/mutex.h"
#include "actor/message/future.h"
#include "support/invariants.h"

namespace troupe::etcd {

class ReplyMemory;

// Thread-safe.
class ReplyPool {
 public:
  explicit ReplyPool(size_t bytes) : capacity_(bytes), free_(bytes) {}

  bool has_waiters() const;
  // From all pools whose invariants are checked. It must be 0 when all nodes are idle.
  static size_t ReservedInSimulation();

 private:
  friend class ReplyMemory;
  struct Growth {
    ReplyMemory* memory;
    size_t bytes;
    Reply<void> granted;
  };

  bool Resize(ReplyMemory& memory, size_t bytes) TROUPE_REQUIRES(mutex_);
  void GrantInOrder() TROUPE_REQUIRES(mutex_);
  void CheckInvariants() const TROUPE_REQUIRES(mutex_);

  const size_t capacity_;
  const bool checked_ = Invariants::enabled();
  mutable Mutex mutex_;
  size_t held_ TROUPE_GUARDED_BY(mutex_) = 0;  // by all replies
  size_t free_ TROUPE_GUARDED_BY(mutex_);
  const ReplyMemory* outside_ TROUPE_GUARDED_BY(mutex_) = nullptr;
  std::deque<Growth> waiting_ TROUPE_GUARDED_BY(mutex_);  // at most one for each ReplyMemory
  bool granting_ TROUPE_GUARDED_BY(mutex_) = false;
};

// What one reply holds. Shrinking or destroying it may resume others on this thread.
class ReplyMemory {
 public:
  explicit ReplyMemory(std::shared_ptr<ReplyPool> pool) : pool_(std::move(pool)) {}
  ReplyMemory(const ReplyMemory&) = delete;
  ~ReplyMemory();

  size_t bytes() const { return bytes_; }
  // Shrinking always succeeds.
  bool TryResize(size_t bytes);
  // Until the future has succeeded, only the destructor may be called.
  Future<void> Resize(size_t bytes, Executor& executor, Instant deadline);

 private:
  friend class ReplyPool;

  const std::shared_ptr<ReplyPool> pool_;
  size_t bytes_ = 0;
  bool waits_ = false;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_REPLY_MEMORY_H_
