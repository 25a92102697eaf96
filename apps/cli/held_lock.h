#ifndef TROUPE_APPS_CLI_HELD_LOCK_H_
#define TROUPE_APPS_CLI_HELD_LOCK_H_

#include <atomic>
#include <stop_token>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/command_guard.h"
#include "kvstore/client/lease_keeper.h"
#include "kvstore/client/lock_api.h"

namespace troupe {

// Decides for how long the holder of a lock may go on. It observes the lock, so it notices a revoked lease before the
// next renewal, and also a deleted key.
class HeldLock {
 public:
  // `keeper` renews the entry's lease, whose TTL is `ttl`.
  HeldLock(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& keeper, absl::Duration ttl, absl::Duration timeout);

  const LockApi::Entry& entry() const { return entry_; }

  // When the holder must stop unless the lease is renewed: SIGTERM with a quarter of the TTL left, and SIGKILL with a
  // tenth. Renewals start with two thirds left.
  StopSchedule schedule() const;
  // Whether the lock is known to belong to this holder no longer.
  bool taken_away() const;
  bool must_stop() const;
  // The cause and the remedy, after the holder had to stop.
  std::string WhyLost() const;

 private:
  void Observe(LockApi& locks, absl::Duration timeout, const std::stop_token& stop);

  const LockApi::Entry entry_;
  const LeaseKeeper& keeper_;
  const absl::Duration ttl_;
  std::atomic<bool> displaced_ = false;
  std::jthread observer_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_HELD_LOCK_H_
