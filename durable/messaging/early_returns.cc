#include "durable/messaging/early_returns.h"

#include <algorithm>
#include <cstddef>

#include "cluster/app/virtual_calls.h"

namespace troupe {
namespace {

struct PauseRange {
  Duration shortest;
  Duration longest;
};

constexpr std::array<PauseRange, 3> kPausesOfShare = {{{absl::Seconds(10), absl::Seconds(20)},
                                                       {absl::Seconds(40), absl::Seconds(60)},
                                                       {absl::Seconds(45), kMaxRetryPause}}};
// A return that is less early than this is not worth its turn.
constexpr Duration kLeastEarliness = absl::Seconds(15);

}  // namespace

Duration EarlyReturns::Shorten(Duration wait, Share share, absl::Time now) {
  const Duration spacing = absl::Seconds(1) / kPerSecondOfShare;
  MutexLock lock(mutex_);
  for (auto i = static_cast<size_t>(share); i < next_free_.size(); ++i) {
    const PauseRange& range = kPausesOfShare[i];
    // No time so far ahead is ever taken, so the clock has gone back.
    if (next_free_[i] > now + 2 * range.longest) next_free_[i] = now;
    const Duration pause = std::max(next_free_[i] - now, range.shortest);
    if (pause > range.longest || pause + kLeastEarliness > wait) continue;
    next_free_[i] = now + pause + spacing;
    return pause;
  }
  return wait;
}

}  // namespace troupe
