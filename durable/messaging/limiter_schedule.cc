#include "durable/messaging/limiter_schedule.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/virtual_calls.h"

namespace troupe {
namespace {

// A booked caller returns this early, because its turn takes time to start.
constexpr Duration kEarlyReturn = absl::Milliseconds(50);
// Keeps the stored times from overflowing when the rate is lowered.
constexpr Duration kLongestSchedule = absl::Hours(100 * 365 * 24);

class PermitSchedule {
 public:
  PermitSchedule(internal::v1::StoredLimiter& limiter, absl::Time now) : limiter_(limiter), now_(now) {}

  // No permit begins later than kMaxPermitSleep after its grant. If one seems to, the clock has gone back, and callers
  // would otherwise wait until it has caught up.
  void FollowClock() {
    const Duration excess = next_start() - (now_ + kMaxPermitSleep + interval());
    if (excess <= absl::ZeroDuration()) return;
    limiter_.set_next_free_us(absl::ToUnixMicros(next_free() - excess));
    limiter_.set_next_start_us(absl::ToUnixMicros(next_start() - excess));
  }

  // The permits that are still ahead keep their number, so a corrected rate applies at once.
  void SetRate(double per_second) {
    const auto interval_us = static_cast<int64_t>(std::ceil(1e6 / per_second));
    if (limiter_.interval_us() != 0 && limiter_.interval_us() != interval_us) {
      const double factor = static_cast<double>(interval_us) / static_cast<double>(limiter_.interval_us());
      const auto scaled = [&](absl::Time time) {
        return absl::ToUnixMicros(now_ + std::min((time - now_) * factor, kLongestSchedule));
      };
      limiter_.set_next_free_us(scaled(next_free()));
      limiter_.set_next_start_us(scaled(next_start()));
    }
    limiter_.set_interval_us(interval_us);
  }

  actor::v1::ThrottleResponse Decide(const actor::v1::ThrottleRequest& request) {
    if (const std::optional<absl::Time> booked = BookedTime(request.booking())) {
      const absl::Time start = std::max(*booked, next_start());
      if (start - now_ <= kMaxPermitSleep) return Grant(start);
      if (start - *booked <= interval() + kMaxPermitLateness) return WaitUntil(start, booked);
    }
    const absl::Time start = next_free();
    if (start - now_ <= kMaxPermitSleep) return Grant(start);
    if (!request.has_booking()) return WaitUntil(start, /*booked=*/std::nullopt);
    limiter_.set_next_free_us(absl::ToUnixMicros(start + interval()));
    return WaitUntil(start, start);
  }

 private:
  Duration interval() const { return absl::Microseconds(limiter_.interval_us()); }
  absl::Time next_start() const { return std::max(now_, absl::FromUnixMicros(limiter_.next_start_us())); }
  absl::Time next_free() const { return std::max(next_start(), absl::FromUnixMicros(limiter_.next_free_us())); }

  // A booking after the last one is from a lower rate, or from another limiter.
  std::optional<absl::Time> BookedTime(const std::string& booking) const {
    int64_t micros = 0;
    if (!absl::SimpleAtoi(booking, &micros) || micros >= limiter_.next_free_us()) return std::nullopt;
    return absl::FromUnixMicros(micros);
  }

  actor::v1::ThrottleResponse Grant(absl::Time start) {
    limiter_.set_next_start_us(absl::ToUnixMicros(start + interval()));
    limiter_.set_next_free_us(absl::ToUnixMicros(next_free()));
    actor::v1::ThrottleResponse response;
    response.set_granted(true);
    response.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(start - now_)));
    return response;
  }

  actor::v1::ThrottleResponse WaitUntil(absl::Time start, std::optional<absl::Time> booked) const {
    actor::v1::ThrottleResponse response;
    const Duration wait = std::min(start - now_ - kEarlyReturn, kMaxRetryPause);
    response.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(wait)));
    if (booked.has_value()) response.set_booking(absl::StrCat(absl::ToUnixMicros(*booked)));
    return response;
  }

  internal::v1::StoredLimiter& limiter_;
  const absl::Time now_;
};

}  // namespace

actor::v1::ThrottleResponse SchedulePermit(internal::v1::StoredLimiter& limiter,
                                           const actor::v1::ThrottleRequest& request, absl::Time now) {
  PermitSchedule schedule(limiter, now);
  schedule.FollowClock();
  schedule.SetRate(request.per_second());
  return schedule.Decide(request);
}

}  // namespace troupe
