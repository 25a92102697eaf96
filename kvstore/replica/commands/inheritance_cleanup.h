// Drops what a child of a split has inherited for its sibling's keys (kvstore/split/division.h). Otherwise each
// doubling would double the history, and the rows that revoking a lease deletes.
//
// The leader logs one step after the other (leadership/inheritance_cleaner.h). Every replica computes a step from its
// state right before that entry, and records the progress in AppliedPoint::cleanup. So the cleanup continues after a
// restart, a snapshot or an election. Its effects are ordinary row writes, which a further split mirrors.
//
// The first steps replace the changes of other keys with gap markers (history.h). The later ones delete the participant
// rows of the leases that have no key here (kvstore/leases/lease_rows.h):
//
//   - No entry comes between the check for keys and the deletion.
//   - A row that a transaction has locked stays, since that transaction may still attach a key.
//   - A node may have cached a guard for a deleted row. Its write gets TxnRefusal::kGuardOutdated, and it then creates
//     the row again, as for the lease's first key in a shard.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_INHERITANCE_CLEANUP_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_INHERITANCE_CLEANUP_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

class LockTable;

inline bool NeedsCleanup(const AppliedPoint& applied) { return applied.shard != 0 && !applied.cleanup.done; }

struct CleanupStep {
  // Nothing else is applied during a step, so these keep it short. The outcome of an entry depends on them, so changing
  // one needs a new command format.
  static constexpr size_t kMaxHistoryRows = 2048;
  static constexpr size_t kMaxLeases = 256;
  static constexpr size_t kMaxBytes = 1 << 20;

  CleanupProgress progress;  // after the step
  std::vector<KeyWrite> history_writes = {};
  std::vector<std::string> unused_participants = {};
  // What those leases have left in the expiry index, which no revocation would remove any more.
  std::vector<Expiry> stale_expiries = {};
};

// May wait for the disk. Nothing may be applied to the state until ApplyCleanupStep.
absl::StatusOr<CleanupStep> ReadCleanupStep(StateStore& states, StateId state, SlotRange slots);
void ApplyCleanupStep(CleanupStep step, const LockTable& locks, StateChange& change);

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_INHERITANCE_CLEANUP_H_
