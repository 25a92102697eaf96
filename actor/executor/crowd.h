// Tells when a worker has had a choice of actors for so long that an idle worker should take some.
//
// With short turns no actor waits long enough to be stolen, even if two groups of actors that never talk to each other
// share a worker while another is idle. So a worker that has had a choice for kShortest without a break marks its queue
// as crowded, and an idle worker steals from it once. If the actors do belong together, they soon meet again. Thefts
// that follow each other therefore need twice as long a crowd each time, up to kLongest.
//
//   Threads:  only the worker itself calls Continue and End; any thread may call the rest.
#ifndef TROUPE_ACTOR_EXECUTOR_CROWD_H_
#define TROUPE_ACTOR_EXECUTOR_CROWD_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

namespace troupe {

template <typename Platform>
class BasicCrowd {
 public:
  // Counts further turns in which the worker had a choice.
  void Continue(uint32_t turns) {
    const uint64_t before = std::exchange(turns_, turns_ + turns);
    if (before / kTurnsPerLook == turns_ / kTurnsPerLook) return;
    const Nanos now = Platform::Now();
    if (before < kTurnsPerLook || marked()) began_ = now;
    if (now - last_marked_ > 4 * kLongest) limit_ = kShortest;
    if (now - began_ < limit_) return;
    began_ = last_marked_ = now;
    limit_ = std::min<Nanos>(2 * limit_, kLongest);
    marked_.store(true, std::memory_order_relaxed);
  }
  // Tells that the worker has no choice any more.
  void End() {
    if (std::exchange(turns_, 0) >= kTurnsPerLook) Unmark();
  }

  // The mark is a hint: the queue's lock orders the theft.
  bool marked() const { return marked_.load(std::memory_order_relaxed); }
  void Unmark() { marked_.store(false, std::memory_order_relaxed); }

 private:
  using Nanos = typename Platform::Nanos;

  static constexpr std::chrono::milliseconds kShortest{1};
  static constexpr std::chrono::milliseconds kLongest{32};
  // The clock is read once in this many turns.
  static constexpr uint32_t kTurnsPerLook = 256;

  uint64_t turns_ = 0;  // since the worker last had no choice
  Nanos began_{0};
  Nanos limit_{kShortest};
  Nanos last_marked_{0};
  typename Platform::template Atomic<bool> marked_{false};
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_CROWD_H_
