#include "clients/cpp/lock_keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr absl::Duration kObserveRetryPause = absl::Milliseconds(200);
constexpr absl::Duration kDisplacementCheck = absl::Milliseconds(25);

}  // namespace

LockKeeper::LockKeeper(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& lease, absl::Duration timeout)
    : entry_(std::move(entry)),
      lease_(lease),
      observer_(std::make_unique<std::jthread>(
          [this, &locks, timeout](const std::stop_token& stop) { Observe(locks, timeout, stop); })) {}

absl::Status LockKeeper::status() const {
  if (!displaced_) return lease_.status();
  return absl::NotFoundError(absl::StrCat("lease ", FormatLeaseId(entry_.lease), " no longer holds lock ",
                                          KeyForPeople(entry_.name),
                                          ": the lease has ended, or the lock's key was deleted or overwritten"));
}

absl::Status LockKeeper::AwaitLoss(absl::Duration timeout) const {
  for (const absl::Duration end = TimeSinceBoot() + timeout; status().ok() && TimeSinceBoot() < end;) {
    lease_.AwaitLoss(std::min(end - TimeSinceBoot(), kDisplacementCheck)).IgnoreError();
  }
  return status();
}

void LockKeeper::Observe(LockApi& locks, absl::Duration timeout, const std::stop_token& stop) {
  // Most locks are released by then, and need no watch on a node.
  PauseUnlessCancelled(kDisplacementCheck, stop);
  while (!stop.stop_requested()) {
    const auto state = locks.Observe(entry_.name, entry_.token, absl::InfiniteDuration(), timeout, stop);
    if (state.ok() && (!state->holder.has_value() || state->holder->token != entry_.token)) {
      displaced_ = true;
      return;
    }
    // The lease protects the lock without this thread, so no error is a reason to stop the holder.
    if (stop.stop_requested() || absl::IsPermissionDenied(state.status())) return;
    if (!lease_.AwaitLoss(kObserveRetryPause).ok()) return;
  }
}

}  // namespace troupe
