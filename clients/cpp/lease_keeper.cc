#include "clients/cpp/lease_keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "clients/cpp/boot_clock.h"

namespace troupe {
namespace {

// Timed waits stand still during a suspension, so they are cut into pieces of this length.
constexpr absl::Duration kBootClockCheck = absl::Milliseconds(100);
constexpr absl::Duration kMaxRenewalTimeout = absl::Seconds(10);
constexpr absl::Duration kMaxRenewalPause = absl::Seconds(1);

}  // namespace

LeaseKeeper::LeaseKeeper(LeaseApi& leases, const LeaseApi::Lease& lease, std::function<void(absl::Status)> on_lost)
    : leases_(leases), id_(lease.id), ttl_(lease.ttl), deadline_(lease.deadline) {
  renewer_ = std::make_unique<std::jthread>([this] { RenewUntilLost(); });
  if (on_lost == nullptr) return;
  notifier_ = std::make_unique<std::jthread>([this, on_lost = std::move(on_lost)] {
    if (absl::Status loss = AwaitLoss(); !loss.ok()) on_lost(std::move(loss));
  });
}

LeaseKeeper::~LeaseKeeper() {
  if (home_.left()) return;
  stop_.request_stop();
  {
    const MutexLock lock(mutex_);
    changed_->NotifyAll();
  }
  renewer_.reset();  // joins it
  notifier_.reset();
}

absl::Status LeaseKeeper::status() const {
  const MutexLock lock(mutex_);
  return Check();
}

absl::Status LeaseKeeper::AwaitLoss(absl::Duration timeout) const {
  const MutexLock lock(mutex_);
  WaitUntil(TimeSinceBoot() + timeout);
  return loss_;
}

absl::Status LeaseKeeper::last_error() const {
  const MutexLock lock(mutex_);
  return last_error_;
}

absl::Duration LeaseKeeper::deadline() const {
  const MutexLock lock(mutex_);
  return deadline_;
}

absl::Duration LeaseKeeper::remaining() const {
  const MutexLock lock(mutex_);
  return Check().ok() ? std::max(deadline_ - TimeSinceBoot(), absl::ZeroDuration()) : absl::ZeroDuration();
}

void LeaseKeeper::RenewUntilLost() {
  const MutexLock lock(mutex_);
  for (absl::Duration next = deadline_ - ttl_ * 2 / 3; WaitUntil(next);) {
    const absl::Duration timeout = std::min(deadline_ - TimeSinceBoot(), kMaxRenewalTimeout);
    absl::StatusOr<LeaseApi::Lease> renewed;
    {
      const MutexUnlock unlock(mutex_);
      renewed = leases_.KeepAlive(id_, timeout, stop_.get_token());
    }
    if (!renewed.ok()) last_error_ = renewed.status();
    if (!Check().ok()) return;
    if (renewed.ok()) {
      deadline_ = renewed->deadline;
      last_error_ = absl::OkStatus();
      next = deadline_ - ttl_ * 2 / 3;
    } else if (absl::IsNotFound(renewed.status())) {
      loss_ = renewed.status();
      changed_->NotifyAll();
    } else {
      // The lease lasts until the deadline whatever the error is, and even an access error may be repaired by then.
      next = TimeSinceBoot() + std::min(ttl_ / 20, kMaxRenewalPause);
    }
  }
}

bool LeaseKeeper::WaitUntil(absl::Duration until) const {
  while (Check().ok() && !stop_.stop_requested()) {
    const absl::Duration now = TimeSinceBoot();
    if (now >= until) return true;
    const absl::Duration wait = std::min({until - now, deadline_ - now, kBootClockCheck});
    changed_->WaitUntil(mutex_, std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(wait));
  }
  return false;
}

const absl::Status& LeaseKeeper::Check() const {
  if (loss_.ok() && home_.left()) loss_ = internal::ForkedError("the lease's keeper");
  if (loss_.ok() && TimeSinceBoot() >= deadline_) {
    loss_ = absl::DeadlineExceededError(
        absl::StrCat("lease ", FormatLeaseId(id_), " was not renewed within its TTL of ", absl::FormatDuration(ttl_),
                     " and may have expired", last_error_.ok() ? "" : ": ", last_error_.message()));
  }
  return loss_;
}

}  // namespace troupe
