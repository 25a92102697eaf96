#include "apps/cli/held_lock.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/client/boot_clock.h"

namespace troupe {
namespace {

constexpr absl::Duration kObserveRetryPause = absl::Milliseconds(200);

}  // namespace

HeldLock::HeldLock(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& keeper, absl::Duration ttl,
                   absl::Duration timeout)
    : entry_(std::move(entry)),
      keeper_(keeper),
      ttl_(ttl),
      observer_([this, &locks, timeout](const std::stop_token& stop) { Observe(locks, timeout, stop); }) {}

StopSchedule HeldLock::schedule() const {
  const absl::Duration deadline = keeper_.deadline();
  return {.terminate = deadline - ttl_ / 4, .kill = deadline - ttl_ / 10};
}

bool HeldLock::taken_away() const { return displaced_ || absl::IsNotFound(keeper_.status()); }

bool HeldLock::must_stop() const { return taken_away() || TimeSinceBoot() >= schedule().terminate; }

std::string HeldLock::WhyLost() const {
  // After the deadline, an expiry is the likelier reason for a missing key.
  if (taken_away() && TimeSinceBoot() < keeper_.deadline()) {
    return absl::StrCat("lease ", FormatLeaseId(entry_.lease), " was revoked, or the lock's key was deleted");
  }
  const std::string expired = absl::StrCat("lease ", FormatLeaseId(entry_.lease),
                                           " was not renewed in time for its TTL of ", absl::FormatDuration(ttl_));
  const absl::Status error = keeper_.last_error();
  if (absl::IsUnauthenticated(error) || absl::IsPermissionDenied(error))
    return absl::StrCat(expired, ": ", error.message());
  return expired + "\n  check troupe status; a longer --ttl outlasts longer outages";
}

void HeldLock::Observe(LockApi& locks, absl::Duration timeout, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const auto state = locks.Observe(entry_.name, entry_.token, absl::InfiniteDuration(), timeout, stop);
    if (state.ok() && (!state->holder.has_value() || state->holder->token != entry_.token)) {
      displaced_ = true;
      return;
    }
    // The lease protects the lock without this thread, so no error is a reason to stop the holder.
    if (stop.stop_requested() || absl::IsPermissionDenied(state.status())) return;
    if (!keeper_.AwaitLoss(kObserveRetryPause).ok()) return;
  }
}

}  // namespace troupe
