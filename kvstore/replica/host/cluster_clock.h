// The cluster's clock: the milliseconds that its nodes have counted together since it was founded. It dates messages
// between nodes, for reads with a maximum age. It jumps when a node returns that has counted more, so deadlines use
// shard_clock.h instead.
//
// No wall clock takes part, so none can jump. Each node counts the time that passes while it runs, and takes over the
// time of the others where that is later. Time in which no node runs does not count.
//
// A step of more than kLongestStep counts as nothing: it cannot be known whether time has passed, or a clock has
// jumped. A node that stood still hears the time from the others.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_CLUSTER_CLOCK_H_
#define TROUPE_KVSTORE_REPLICA_HOST_CLUSTER_CLOCK_H_

#include <algorithm>
#include <cstdint>

#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

// Thread-safe. Somebody must look at it several times a second.
class ClusterClock {
 public:
  static constexpr Duration kLongestStep = absl::Seconds(2);
  // A node that runs looks at its clock more often.
  static constexpr Duration kStandstill = absl::Milliseconds(600);

  // Goes on from what the node knew before.
  explicit ClusterClock(uint64_t start = 0) : nanos_(start * kNanosOfMilli) {}

  // `now` is by the node's own clock, which does not go back.
  uint64_t Now(Instant now) {
    MutexLock lock(mutex_);
    CountUntil(now);
    return nanos_ / kNanosOfMilli;
  }

  // The time that this process has counted itself. It never jumps.
  Duration Uptime(Instant now) {
    MutexLock lock(mutex_);
    CountUntil(now);
    return absl::Nanoseconds(uptime_nanos_);
  }

  // Takes over a time that was heard of at `now`.
  void AtLeast(uint64_t clock, Instant now) {
    if (clock > UINT64_MAX / kNanosOfMilli) return;  // no cluster of ours is so old
    MutexLock lock(mutex_);
    // What has passed until now is in the other's time, too. Counted after it, each message would make time faster.
    CountUntil(now);
    nanos_ = std::max(nanos_, clock * kNanosOfMilli);
  }

  // Whether the node stood still until a moment ago. What it reads now may have waited for it, so it proves nothing
  // about the present.
  bool HasJustWoken(Instant now) {
    MutexLock lock(mutex_);
    CountUntil(now);
    return now - woke_ < kWaking;
  }

 private:
  static constexpr Duration kWaking = absl::Seconds(1);
  static constexpr uint64_t kNanosOfMilli = 1'000'000;

  void CountUntil(Instant now) TROUPE_REQUIRES(mutex_) {
    const int64_t step = last_ == Instant() ? 0 : now.nanos() - last_.nanos();
    const int64_t longest = absl::ToInt64Nanoseconds(kLongestStep);
    if (step > 0 && step <= longest) {
      nanos_ += static_cast<uint64_t>(step);
      uptime_nanos_ += step;
    }
    if (step > absl::ToInt64Nanoseconds(kStandstill)) woke_ = now;
    if (step >= 0 || step < -longest) last_ = now;  // two threads may look at once, and one comes a little late
  }

  Mutex mutex_;
  uint64_t nanos_ TROUPE_GUARDED_BY(mutex_);
  int64_t uptime_nanos_ TROUPE_GUARDED_BY(mutex_) = 0;
  Instant last_ TROUPE_GUARDED_BY(mutex_);
  Instant woke_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_CLUSTER_CLOCK_H_
