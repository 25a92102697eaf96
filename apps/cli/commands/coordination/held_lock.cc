#include "apps/cli/commands/coordination/held_lock.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "clients/cpp/boot_clock.h"

namespace troupe {

HeldLock::HeldLock(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& keeper, absl::Duration ttl,
                   absl::Duration timeout)
    : keeper_(keeper), ttl_(ttl), lock_(locks, std::move(entry), keeper, timeout) {}

StopSchedule HeldLock::schedule() const {
  const absl::Duration deadline = keeper_.deadline();
  return {.terminate = deadline - ttl_ / 4, .kill = deadline - ttl_ / 10};
}

bool HeldLock::taken_away() const { return absl::IsNotFound(lock_.status()); }

bool HeldLock::must_stop() const { return taken_away() || TimeSinceBoot() >= schedule().terminate; }

std::string HeldLock::WhyLost() const {
  // After the deadline, an expiry is the likelier reason for a missing key.
  if (taken_away() && TimeSinceBoot() < keeper_.deadline()) {
    return absl::StrCat("lease ", FormatLeaseId(entry().lease),
                        " was revoked, or the lock's key was deleted or overwritten");
  }
  const std::string expired = absl::StrCat("lease ", FormatLeaseId(entry().lease),
                                           " was not renewed in time for its TTL of ", absl::FormatDuration(ttl_));
  const absl::Status error = keeper_.last_error();
  if (absl::IsUnauthenticated(error) || absl::IsPermissionDenied(error))
    return absl::StrCat(expired, ": ", error.message());
  return expired + "\n  check troupe status; a longer --ttl outlasts longer outages";
}

}  // namespace troupe
