// Paces the messages to watchers that get the same events as many others. A message costs about as much as fifty events
// in it, so under a steady flow of writes a round of small messages would take the time that the writes need. The first
// event after a pause is not delayed.
#ifndef TROUPE_KVSTORE_WATCH_SEND_PACER_H_
#define TROUPE_KVSTORE_WATCH_SEND_PACER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/watch/watch_index.h"

namespace troupe {

class SendPacer {
 public:
  // Fewer watchers of one key or prefix are not paced.
  static constexpr size_t kMinWatchers = 32;
  // The time from one round to the next.
  static constexpr Duration kPausePerWatcher = absl::Microseconds(250);
  static constexpr Duration kMaxPause = absl::Milliseconds(100);

  void Hold(WatcherId id) { held_.push_back(id); }
  // Returns all held watchers if their round is due.
  std::vector<WatcherId> Release(Instant now) {
    if (now < due()) return {};
    next_round_ = now + std::min(kMaxPause, kPausePerWatcher * static_cast<int64_t>(held_.size()));
    return std::exchange(held_, {});
  }
  Instant due() const { return held_.empty() ? Instant::Never() : next_round_; }

 private:
  std::vector<WatcherId> held_;
  Instant next_round_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_SEND_PACER_H_
