// A lock that one thread, its owner, passes all the time, and others seldom. The owner pays two plain stores and a
// load; another thread pays a barrier on all cores, which takes microseconds.
//
// The owner says that it is inside, then looks whether another thread wants to be; the other thread does both the other
// way round. On real machines a store may become visible only after the load behind it, and both could go in. The
// ordinary remedy is a barrier on each side. Here the other thread alone has one, for all cores at once
// (membarrier(2)), so that the owner needs none. This is how Cilk's owners share their work with thieves (Frigo,
// Leiserson and Randall, PLDI 1998, section 5), without the owner's barrier.
//
//   Threads:  only the owner calls TryAsOwner and AsOwner; any other thread may call TryAsOther. Calls must not nest.
//   Limits:   another thread that finds the owner inside gives up, unless the owner itself had to wait: then it waits
//             in its turn. On a kernel without the barrier, this is an ordinary mutex, and TryAsOwner always fails.
#ifndef TROUPE_ACTOR_EXECUTOR_OWNER_LOCK_H_
#define TROUPE_ACTOR_EXECUTOR_OWNER_LOCK_H_

#include <atomic>

#include "actor/base/mutex.h"
#include "actor/executor/thread_platform.h"

namespace troupe {

template <typename Platform>
class BasicOwnerLock {
 public:
  // Calls `inside` under the lock, and returns what it returns. Returns false instead if another thread wants the lock.
  template <typename F>
  [[gnu::always_inline]] bool TryAsOwner(F inside) {
    owner_inside_.store(true, std::memory_order_relaxed);
    std::atomic_signal_fence(std::memory_order_seq_cst);
    const bool done = !other_wants_.load(std::memory_order_seq_cst) && inside();
    owner_inside_.store(false, std::memory_order_release);
    return done;
  }
  // Calls `inside` under the lock, for which it waits if it must.
  template <typename F>
  [[gnu::always_inline]] void AsOwner(F inside) {
    const bool done = TryAsOwner([&] {
      inside();
      return true;
    });
    if (done) [[likely]] {
      return;
    }
    BasicMutexLock lock(mutex_);
    inside();
  }

  // Calls `inside` under the lock, unless the owner is inside at this moment.
  template <typename F>
  void TryAsOther(F inside) {
    BasicMutexLock lock(mutex_);
    if (!Platform::HasBarrierOnAllCores()) return inside();
    other_wants_.store(true, std::memory_order_seq_cst);
    Platform::BarrierOnAllCores();
    if (!owner_inside_.load(std::memory_order_seq_cst)) inside();
    other_wants_.store(false, std::memory_order_release);
  }

 private:
  typename Platform::template Atomic<bool> owner_inside_{false};
  typename Platform::template Atomic<bool> other_wants_{!Platform::HasBarrierOnAllCores()};
  typename Platform::Mutex mutex_;  // held by the thread inside, unless that is the owner and came in without waiting
};

using OwnerLock = BasicOwnerLock<ThreadPlatform>;

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_OWNER_LOCK_H_
