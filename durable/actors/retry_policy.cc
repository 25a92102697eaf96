#include "durable/actors/retry_policy.h"

#include <algorithm>
#include <cmath>

#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

// A pause becomes shorter only where `longest` leaves too little space above it. Otherwise a policy's attempts could
// end before the outage that they were chosen to outlast.
Duration WithJitter(Duration pause, Duration longest, uint64_t random) {
  constexpr double kSpread = 1.2;
  constexpr int kSteps = 1000;
  const Duration high = std::min(pause * kSpread, longest);
  const Duration low = std::min(pause, longest / kSpread);
  return low + (high - low) * static_cast<int>(random % kSteps) / kSteps;
}

}  // namespace

actor::v1::RetryPolicy RetryPolicyToProto(const RetryPolicy& policy) {
  const auto millis = [](Duration time) {
    return static_cast<uint64_t>(absl::ToInt64Milliseconds(absl::Ceil(time, absl::Milliseconds(1))));
  };
  actor::v1::RetryPolicy proto;
  proto.set_max_attempts(policy.max_attempts);
  proto.set_max_duration_ms(millis(policy.max_duration));
  proto.set_initial_backoff_ms(static_cast<uint32_t>(millis(policy.initial_backoff)));
  proto.set_backoff_multiplier(policy.backoff_multiplier);
  proto.set_max_backoff_ms(static_cast<uint32_t>(millis(policy.max_backoff)));
  proto.set_no_jitter(!policy.jitter);
  return proto;
}

RetryPolicy RetryPolicyFromProto(const actor::v1::RetryPolicy& proto) {
  RetryPolicy policy{.max_attempts = proto.max_attempts(),
                     .max_duration = absl::Milliseconds(std::min<uint64_t>(proto.max_duration_ms(), INT64_MAX)),
                     .max_backoff = absl::Milliseconds(proto.max_backoff_ms()),
                     .jitter = !proto.no_jitter()};
  if (proto.initial_backoff_ms() != 0) policy.initial_backoff = absl::Milliseconds(proto.initial_backoff_ms());
  if (proto.backoff_multiplier() != 0) policy.backoff_multiplier = proto.backoff_multiplier();
  return policy;
}

std::optional<Duration> NextRetryPause(const RetryPolicy& policy, uint32_t failures, Duration elapsed,
                                       uint64_t random) {
  const bool timed = policy.max_duration > absl::ZeroDuration();
  const uint32_t attempts = policy.max_attempts != 0 || timed ? policy.max_attempts : kMaxTurnAttempts;
  if ((attempts != 0 && failures >= attempts) || (timed && elapsed >= policy.max_duration)) return std::nullopt;
  const Duration longest = policy.max_backoff > absl::ZeroDuration()
                               ? policy.max_backoff
                               : std::max(policy.initial_backoff, absl::Minutes(1));
  Duration pause = std::min(policy.initial_backoff * std::pow(policy.backoff_multiplier, failures - 1), longest);
  if (policy.jitter) pause = WithJitter(pause, longest, random);
  // The last attempt is made when the time is up.
  return timed ? std::min(pause, policy.max_duration - elapsed) : pause;
}

bool IsTransientCode(absl::StatusCode code) {
  using enum absl::StatusCode;
  return code == kUnavailable || code == kDeadlineExceeded || code == kAborted || code == kResourceExhausted ||
         code == kInternal || code == kUnknown;
}

}  // namespace troupe::durable
