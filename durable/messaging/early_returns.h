// Decides when a job that waits for a rate limit comes back before its time. Pure, and thread-safe.
//
// A limiter cannot call its jobs. So only by asking again does a job learn that the rate has risen, or that the jobs
// before it were cancelled. That costs a turn, so all limiters of a node share a fixed number of early returns per
// second. A few jobs return about once a minute, and very many return less often.
//
// The newest jobs of a limiter have a share of their own, because they are the ones that follow a mistaken batch.
//
// Read first: limiter_schedule.h.
#ifndef TROUPE_DURABLE_MESSAGING_EARLY_RETURNS_H_
#define TROUPE_DURABLE_MESSAGING_EARLY_RETURNS_H_

#include <array>
#include <cstdint>

#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

class EarlyReturns {
 public:
  // A job takes a time from its own share, or else from a later one.
  enum class Share : uint8_t { kJustBooked, kNewest, kOther };
  static constexpr int kPerSecondOfShare = 50;
  // So many of a limiter's bookings count as its newest.
  static constexpr uint64_t kNewestBookings = 1000;

  // Gives the pause after which a job shall ask again. It is at most `wait`.
  Duration Shorten(Duration wait, Share share, absl::Time now);

 private:
  Mutex mutex_;
  // For each share, the first time that no job has taken.
  std::array<absl::Time, 3> next_free_ TROUPE_GUARDED_BY(mutex_) = {};
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_EARLY_RETURNS_H_
