#include "apps/cli/backup/repository/repository_lock.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_format.h"
#include "clients/cpp/coordination_api.h"

namespace troupe {
namespace {

// After a backup was killed, the next one waits for this long.
constexpr absl::Duration kRepositoryLockTtl = absl::Seconds(10);
constexpr absl::Duration kRepositoryUnlockTimeout = absl::Seconds(2);

}  // namespace

RepositoryLock::~RepositoryLock() {
  // Otherwise the lease expires.
  if (keeper_.has_value()) call_.coordination->leases().Revoke(keeper_->id(), kRepositoryUnlockTimeout).IgnoreError();
}

absl::Status RepositoryLock::TryAcquire(Destination& destination, uint64_t repository_id) {
  const absl::Status taken =
      absl::AbortedError(absl::StrCat("another backup is being written into ", destination.name()));
  absl::StatusOr<file::Descriptor> own = destination.TryLock();
  if (own.ok()) {
    file_ = *std::move(own);
    return absl::OkStatus();
  }
  if (!absl::IsUnimplemented(own.status())) return absl::IsAborted(own.status()) ? taken : own.status();

  const absl::Duration timeout = call_.invocation.settings.timeout;
  if (!keeper_.has_value() || !keeper_->status().ok()) {
    const absl::StatusOr<LeaseApi::Lease> lease = call_.coordination->leases().Grant(kRepositoryLockTtl, timeout);
    if (!lease.ok()) return lease.status();
    keeper_.emplace(call_.coordination->leases(), *lease);
  }
  const absl::StatusOr<LockApi::Attempt> attempt =
      call_.coordination->locks().TryLock(kRepositoryLockPrefix + HashText(repository_id), keeper_->id(), "", timeout);
  if (!attempt.ok()) return attempt.status();
  // An earlier attempt, whose reply was lost, may have acquired it.
  holds_lease_ = attempt->holder.lease == keeper_->id();
  return holds_lease_ ? absl::OkStatus() : taken;
}

}  // namespace troupe
