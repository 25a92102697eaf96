#ifndef TROUPE_APPS_CLI_COMMANDS_COORDINATION_HELD_LOCK_H_
#define TROUPE_APPS_CLI_COMMANDS_COORDINATION_HELD_LOCK_H_

#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/commands/coordination/command_guard.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/lock_api.h"
#include "clients/cpp/lock_keeper.h"

namespace troupe {

// Decides for how long the holder of a lock may go on.
class HeldLock {
 public:
  // `keeper` renews the entry's lease, whose TTL is `ttl`.
  HeldLock(LockApi& locks, LockApi::Entry entry, const LeaseKeeper& keeper, absl::Duration ttl, absl::Duration timeout);

  const LockApi::Entry& entry() const { return lock_.entry(); }

  // When the holder must stop unless the lease is renewed: SIGTERM with a quarter of the TTL left, and SIGKILL with a
  // tenth. Renewals start with two thirds left.
  StopSchedule schedule() const;
  // Whether the lock is known to belong to this holder no longer.
  bool taken_away() const;
  bool must_stop() const;
  // The cause and the remedy, after the holder had to stop.
  std::string WhyLost() const;

 private:
  const LeaseKeeper& keeper_;
  const absl::Duration ttl_;
  const LockKeeper lock_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COORDINATION_HELD_LOCK_H_
