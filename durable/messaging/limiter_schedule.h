// Decides when the callers of one rate limiter may go on. Pure.
//
// A caller that has to wait books the next free time, and returns then. The limiter does not store bookings: the
// caller's inbox keeps one with its message. So a booking only orders the callers, and the rate is enforced separately,
// when they return: two permits never begin less than an interval apart. If many return at once after an outage, those
// that would be too late get new bookings.
//
// A booking is a number, and its time follows from the current rate. Nothing tells the limiter that a caller was
// cancelled. So once permits have gone unused for a while, it voids all bookings, and the callers that are left book
// again when they return.
//
// Read next: early_returns.h, rate_limiters.h.
#ifndef TROUPE_DURABLE_MESSAGING_LIMITER_SCHEDULE_H_
#define TROUPE_DURABLE_MESSAGING_LIMITER_SCHEDULE_H_

#include "absl/time/time.h"
#include "actor/base/time.h"
#include "durable/messaging/early_returns.h"
#include "troupe/actor/v1/virtual.pb.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {

inline constexpr double kMinPermitsPerSecond = 0.0001;
inline constexpr double kMaxPermitsPerSecond = 100'000;
// A handler sleeps for a permit that begins within this time. For a later one, it ends its turn.
inline constexpr Duration kMaxPermitSleep = absl::Milliseconds(100);
// How long after its time a booking or a permit can still be used.
inline constexpr Duration kMaxPermitLateness = absl::Milliseconds(200);

// The request's rate must be within the limits.
actor::v1::ThrottleResponse SchedulePermit(internal::v1::StoredLimiter& limiter, EarlyReturns& early_returns,
                                           const actor::v1::ThrottleRequest& request, absl::Time now);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_LIMITER_SCHEDULE_H_
