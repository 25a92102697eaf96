// Deletes the keys of leases that have ended.
//
// In each recorded shard it closes the participant row, which invalidates all guards, then deletes the keys, and the
// row together with the last of them. Only then does it delete the shard's record at home. So after a crash at any
// point, the rows that remain lead to the keys that remain, even if the home shard has lost its records in a recovery.
// The record of a shard that has split stays until all its descendants are done.
// Any number of nodes may clean up the same lease at once.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_CLEANER_H_
#define TROUPE_KVSTORE_LEASES_LEASE_CLEANER_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/store/task_runner.h"

namespace troupe::leases {

// Thread-safe. The caller must know that the lease has ended.
class LeaseCleaner {
 public:
  LeaseCleaner(const LeaseTable& table, const TaskRunner& shard_runner) : table_(table), runner_(shard_runner) {}

  // Works on all recorded shards at once, so one that is unavailable does not delay the others.
  Task<absl::Status> CleanUp(uint64_t lease, Instant deadline) const;
  // The same for the recorded `shards`, but it ends as soon as the keys are gone. If the records then fail to be
  // deleted, the home's leader does that.
  Task<absl::Status> DeleteKeys(uint64_t lease, std::vector<ShardId> shards, Instant deadline) const;
  // Deletes the keys and the participant row in one shard, unless that has split.
  Task<absl::Status> Release(uint64_t lease, ShardId shard, Instant deadline) const;

 private:
  enum class Until { kKeysDeleted, kRecordDeleted };

  Task<absl::Status> ReleaseAll(uint64_t lease, std::vector<ShardId> shards, Until until, Instant deadline) const;
  // One pass of ReleaseAll.
  Task<absl::Status> ReleaseIn(ShardMap map, uint64_t lease, std::vector<ShardId> recorded, Until until,
                               Instant deadline) const;
  Task<absl::Status> Forget(uint64_t lease, ShardId shard, Until until, Instant deadline) const;
  Task<absl::Status> ReleaseAndForget(uint64_t lease, ShardId shard, Until until, Instant deadline) const;
  // For the descendants of a recorded shard. Most have no participant row, and this writes nothing there.
  Task<absl::Status> ReleaseIfParticipant(uint64_t lease, ShardId shard, Instant deadline) const;
  Instant FirstAnswerBy(ShardId shard, Instant deadline) const;

  const LeaseTable& table_;
  const TaskRunner& runner_;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_CLEANER_H_
