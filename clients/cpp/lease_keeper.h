// Renews a lease in the background, after each third of its TTL, and reports when it is lost.
//
//   absl::StatusOr<LeaseApi::Lease> lease = client.leases().Grant(absl::Seconds(10));
//   LeaseKeeper keeper(client.leases(), *lease);
//   while (keeper.status().ok()) DoSomeWork();
//
// The lease counts as lost as soon as it may have expired, even if no node can be reached to confirm that. A loss is
// final, and ends the renewals. The class is thread-safe.
#ifndef TROUPE_CLIENTS_CPP_LEASE_KEEPER_H_
#define TROUPE_CLIENTS_CPP_LEASE_KEEPER_H_

#include <cstdint>
#include <functional>
#include <stop_token>
#include <thread>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "actor/executor/home_process.h"
#include "clients/cpp/lease_api.h"

namespace troupe {

class LeaseKeeper {
 public:
  // `lease` comes from Grant or KeepAlive, and `leases` must outlive the keeper. `on_lost` is called at most once, on a
  // thread of the keeper, which it must not destroy.
  LeaseKeeper(LeaseApi& leases, const LeaseApi::Lease& lease, std::function<void(absl::Status)> on_lost = nullptr);
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;
  // Stops renewing. The lease then expires, unless the caller revokes it first.
  ~LeaseKeeper();

  // The lease's ID, with which a write attaches its key.
  uint64_t id() const { return id_; }

  // OK until the lease is lost. Then NOT_FOUND if a node said that it has ended, or DEADLINE_EXCEEDED, with the last
  // error, if the deadline has passed. FAILED_PRECONDITION in the child of a fork, where nothing renews the lease.
  absl::Status status() const;
  // Waits for the loss and returns status(), which is OK after the timeout.
  absl::Status AwaitLoss(absl::Duration timeout = absl::InfiniteDuration()) const;
  // Why the latest renewal has failed; OK if it has not.
  absl::Status last_error() const;

  // The lease cannot expire before TimeSinceBoot() reaches this. Each renewal moves it.
  absl::Duration deadline() const;
  // The time until the deadline; zero after a loss. While renewals succeed, it stays near two thirds of the TTL or
  // above.
  absl::Duration remaining() const;

 private:
  void RenewUntilLost();
  // Waits until TimeSinceBoot() reaches `until`. Returns false, and early, after a loss or when the keeper stops.
  bool WaitUntil(absl::Duration until) const TROUPE_REQUIRES(mutex_);
  // Records the loss if the deadline has passed.
  const absl::Status& Check() const TROUPE_REQUIRES(mutex_);

  LeaseApi& leases_;
  const uint64_t id_;
  const absl::Duration ttl_;
  const internal::HomeProcess home_;
  std::stop_source stop_;

  mutable Mutex mutex_;
  const internal::HomePtr<CondVar> changed_ = std::make_unique<CondVar>();
  absl::Duration deadline_ TROUPE_GUARDED_BY(mutex_);
  absl::Status last_error_ TROUPE_GUARDED_BY(mutex_);
  mutable absl::Status loss_ TROUPE_GUARDED_BY(mutex_);

  internal::HomePtr<std::jthread> renewer_;
  internal::HomePtr<std::jthread> notifier_;  // separate, so that a blocked renewal cannot delay `on_lost`
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_LEASE_KEEPER_H_
