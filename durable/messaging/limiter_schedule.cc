#include "durable/messaging/limiter_schedule.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/virtual_calls.h"

namespace troupe {
namespace {

// A booked caller returns this early, because its turn takes time to start.
constexpr Duration kTurnStartTime = absl::Milliseconds(50);
// Keeps the stored times from overflowing when the rate is lowered.
constexpr Duration kLongestSchedule = absl::Hours(100 * 365 * 24);
// The bookings are void once permits have gone unused for this long, at once or in many gaps.
constexpr Duration kMaxUnusedTime = absl::Seconds(5);
// Each permit makes up for one part in so many of an interval, so that rare gaps never add up.
constexpr int64_t kForgivenParts = 10;

class PermitSchedule {
 public:
  PermitSchedule(internal::v1::StoredLimiter& limiter, EarlyReturns& early_returns, absl::Time now)
      : limiter_(limiter), early_returns_(early_returns), now_(now) {}

  // No permit begins later than kMaxPermitSleep after its grant. If one seems to, the clock has gone back, and callers
  // would otherwise wait until it has caught up.
  void FollowClock() {
    const Duration excess = next_start() - (now_ + kMaxPermitSleep + interval());
    if (excess <= absl::ZeroDuration()) return;
    limiter_.set_next_free_us(absl::ToUnixMicros(next_free() - excess));
    limiter_.set_next_start_us(absl::ToUnixMicros(next_start() - excess));
  }

  void VoidBookingsIfUnused() {
    const int64_t start_us = absl::ToUnixMicros(next_start());
    limiter_.set_unused_us(limiter_.unused_us() + start_us - limiter_.next_start_us());
    limiter_.set_next_start_us(start_us);
    if (absl::Microseconds(limiter_.unused_us()) <= kMaxUnusedTime) return;
    limiter_.clear_unused_us();
    limiter_.set_next_free_us(start_us);
    limiter_.set_first_booking(limiter_.next_booking());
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
    if (const std::optional<uint64_t> booking = ValidBooking(request.booking())) {
      const uint64_t from_end = limiter_.next_booking() - *booking;
      const absl::Time booked = absl::FromUnixMicros(limiter_.next_free_us()) - interval() * from_end;
      const absl::Time start = std::max(booked, next_start());
      if (start - now_ <= kMaxPermitSleep) return Grant(start);
      const Share share = from_end <= EarlyReturns::kNewestBookings ? Share::kNewest : Share::kOther;
      if (start - booked <= interval() + kMaxPermitLateness) return WaitWithBooking(start, *booking, share);
    }
    const absl::Time start = next_free();
    if (start - now_ <= kMaxPermitSleep) return Grant(start);
    if (!request.has_booking()) return Refusal(TimeUntil(start));
    limiter_.set_next_free_us(absl::ToUnixMicros(start + interval()));
    limiter_.set_next_booking(limiter_.next_booking() + 1);
    return WaitWithBooking(start, limiter_.next_booking() - 1, Share::kJustBooked);
  }

 private:
  using Share = EarlyReturns::Share;

  Duration interval() const { return absl::Microseconds(limiter_.interval_us()); }
  absl::Time next_start() const { return std::max(now_, absl::FromUnixMicros(limiter_.next_start_us())); }
  absl::Time next_free() const { return std::max(next_start(), absl::FromUnixMicros(limiter_.next_free_us())); }

  // A booking after the last one is from another limiter, or is a time that release 0.7 has booked.
  std::optional<uint64_t> ValidBooking(const std::string& text) const {
    uint64_t booking = 0;
    if (!absl::SimpleAtoi(text, &booking)) return std::nullopt;
    if (booking < limiter_.first_booking() || booking >= limiter_.next_booking()) return std::nullopt;
    return booking;
  }

  actor::v1::ThrottleResponse Grant(absl::Time start) {
    limiter_.set_next_start_us(absl::ToUnixMicros(start + interval()));
    limiter_.set_next_free_us(absl::ToUnixMicros(next_free()));
    limiter_.set_unused_us(std::max<int64_t>(0, limiter_.unused_us() - limiter_.interval_us() / kForgivenParts));
    actor::v1::ThrottleResponse response;
    response.set_granted(true);
    response.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(start - now_)));
    return response;
  }

  Duration TimeUntil(absl::Time start) const { return std::min(start - now_ - kTurnStartTime, kMaxRetryPause); }

  static actor::v1::ThrottleResponse Refusal(Duration wait) {
    actor::v1::ThrottleResponse response;
    response.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(wait)));
    return response;
  }

  actor::v1::ThrottleResponse WaitWithBooking(absl::Time start, uint64_t booking, Share share) {
    actor::v1::ThrottleResponse response = Refusal(early_returns_.Shorten(TimeUntil(start), share, now_));
    response.set_booking(absl::StrCat(booking));
    return response;
  }

  internal::v1::StoredLimiter& limiter_;
  EarlyReturns& early_returns_;
  const absl::Time now_;
};

}  // namespace

actor::v1::ThrottleResponse SchedulePermit(internal::v1::StoredLimiter& limiter, EarlyReturns& early_returns,
                                           const actor::v1::ThrottleRequest& request, absl::Time now) {
  PermitSchedule schedule(limiter, early_returns, now);
  schedule.FollowClock();
  schedule.VoidBookingsIfUnused();
  schedule.SetRate(request.per_second());
  return schedule.Decide(request);
}

}  // namespace troupe
