// When an inbox tries again after no host has taken its first message. This is kept in memory, so that waiting writes
// nothing. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_BACKOFF_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_BACKOFF_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "durable/actors/rows/actor_rows.h"

namespace troupe::durable {

// Changes whenever the hosts of a type may have.
using HostsVersion = uint64_t;
inline constexpr HostsVersion kNoHosts = 0;
inline constexpr HostsVersion kSomeHosts = 1;  // whichever they are

class HostBackoff {
 public:
  void SetHosts(HostsVersion hosts) {
    const HostsVersion before = std::exchange(hosts_, hosts);
    if (before != hosts && before != kSomeHosts && hosts != kSomeHosts) Reset();
  }
  void OnFailure(const ActorTime& now) {
    if (!failed()) first_failed_ms_ = now.wall_ms;
    pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
    failed_ms_ = now.wall_ms;
  }
  void Reset() { pause_ = absl::ZeroDuration(); }

  bool hostless() const { return hosts_ == kNoHosts; }
  // Whether the last attempt has failed, and the hosts are still the same.
  bool failed() const { return pause_ != absl::ZeroDuration(); }
  Duration failed_for(const ActorTime& now) const {
    return absl::Milliseconds(failed() ? now.wall_ms - first_failed_ms_ : 0);
  }
  // 0 if the attempt after a failure is not waiting for its time.
  int64_t retry_ms(const ActorTime& now) const {
    const int64_t time = failed_ms_ + absl::ToInt64Milliseconds(pause_);
    return failed() && failed_ms_ <= now.wall_ms && now.wall_ms < time ? time : 0;
  }
  bool waiting(const ActorTime& now) const { return hostless() || retry_ms(now) != 0; }
  // A caller who waits behind the inbox makes it try again early, but not at once.
  bool may_retry_early(const ActorTime& now) const {
    return !hostless() && (retry_ms(now) == 0 || absl::Milliseconds(now.wall_ms - failed_ms_) >= kShortestEarlyPause);
  }

 private:
  static constexpr Duration kFirstPause = absl::Milliseconds(100);
  static constexpr Duration kLongestPause = absl::Seconds(30);
  static constexpr Duration kShortestEarlyPause = absl::Milliseconds(500);

  HostsVersion hosts_ = kSomeHosts;
  Duration pause_;
  int64_t first_failed_ms_ = 0;
  int64_t failed_ms_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_BACKOFF_H_
