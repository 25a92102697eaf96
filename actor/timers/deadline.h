// Deadline: something that an executor ends at a point in time.
#ifndef TROUPE_ACTOR_TIMERS_DEADLINE_H_
#define TROUPE_ACTOR_TIMERS_DEADLINE_H_

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "actor/base/block_allocator.h"
#include "actor/timers/timer_wheel.h"

namespace troupe {
namespace internal {
struct TimerShard;
}  // namespace internal

// Identifies a timer to the code that started it. 0 is no timer, and no executor gives an id twice.
using TimerId = uint64_t;

// Something that happens at a point in time unless it is disarmed before: the end of an ask, a timer of an actor.
// Counts its references; being armed is not one.
class Deadline : public internal::InBlocks, private TimerWheel::Entry {
 public:
  // Begins with this many references.
  explicit Deadline(uint32_t refs = 1) : refs_(refs) {}
  // Called when the time has come (kDeadlineExceeded) or the executor has ended. Must be short and not block.
  virtual void Expire(const absl::Status& status) = 0;

  void Ref() { refs_.fetch_add(1, std::memory_order_relaxed); }
  // Takes a reference, unless none is left: then returns false, and the deadline must not be used.
  bool TryRef() {
    uint32_t refs = refs_.load(std::memory_order_relaxed);
    while (refs != 0 && !refs_.compare_exchange_weak(refs, refs + 1, std::memory_order_relaxed)) {
    }
    return refs != 0;
  }
  void Unref() {
    // An unarmed deadline with one reference belongs to this caller alone, which saves the atomic subtraction. armed()
    // must be read first: a wheel takes its reference before it marks the deadline as not armed.
    const bool alone = !armed() && refs_.load(std::memory_order_acquire) == 1;
    if (!alone && refs_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    if (alone) refs_.store(0, std::memory_order_relaxed);
    OnUnreferenced();
  }

  // The error for an ask whose executor ends before the answer.
  static absl::Status ExecutorEnded() { return absl::UnknownError("the actor system stopped before a reply came"); }

 protected:
  virtual ~Deadline() = default;
  // Called when the last reference is gone: disarms and deletes the deadline.
  virtual void OnUnreferenced() = 0;

 private:
  friend class TimerService;
  friend class DeterministicExecutor;

  bool armed() const { return shard_.load(std::memory_order_acquire) != nullptr; }

  std::atomic<uint32_t> refs_;
  uint64_t timer_ = 0;  // the executor's timer for this deadline, if the executor makes one
  // The shard on whose wheel this deadline lies and whose lock guards it; null if it lies on none.
  std::atomic<internal::TimerShard*> shard_{nullptr};
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_TIMERS_DEADLINE_H_
