// Tells the holder of a lock when it has lost it, in whatever way.
//
//   absl::StatusOr<LockApi::Entry> entry = client.locks().Lock("jobs", lease_keeper.id());
//   LockKeeper lock(client.locks(), *entry, lease_keeper);
//   while (lock.status().ok()) DoSomeWork();
//
// It observes the lock, so it notices a deleted or overwritten key, and a revoked lease before the next renewal. That
// needs the permission to read the lock's keys; without it, only the lease counts. A loss is final. The class is
// thread-safe.
#ifndef TROUPE_CLIENTS_CPP_LOCK_KEEPER_H_
#define TROUPE_CLIENTS_CPP_LOCK_KEEPER_H_

#include <atomic>
#include <stop_token>
#include <thread>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/executor/home_process.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/lock_api.h"

namespace troupe {

class LockKeeper {
 public:
  // `lease` renews the entry's lease. It and `locks` must outlive this object, whose destructor does not unlock.
  LockKeeper(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& lease, absl::Duration timeout = KvApi::kTimeout);

  // The holder's key and fencing token.
  const LockApi::Entry& entry() const { return entry_; }

  // OK until the lock is lost. Then NOT_FOUND if its key or its lease is gone, also by Unlock, or DEADLINE_EXCEEDED if
  // the lease may have expired.
  absl::Status status() const;
  // Waits for the loss and returns status(), which is OK after the timeout.
  absl::Status AwaitLoss(absl::Duration timeout = absl::InfiniteDuration()) const;

 private:
  void Observe(LockApi& locks, absl::Duration timeout, const std::stop_token& stop);

  const LockApi::Entry entry_;
  const LeaseKeeper& lease_;
  std::atomic<bool> displaced_ = false;
  internal::HomePtr<std::jthread> observer_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_LOCK_KEEPER_H_
