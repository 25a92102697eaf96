// Gives out the guards under which keys are attached to leases.
//
// The first guard for a lease in a shard takes two writes, in this order: the participant row is created in that shard,
// and the shard is recorded at home, provided that the lease still exists. The guard is "the participant row has this
// version". The lease therefore ended after both writes, and its cleanup finds the shard and changes that version
// before it looks for keys. A cached guard can fail, but it cannot let a key escape.
//
// A guard also fails if the cleanup after a split has deleted its row. The shard reports that as kGuardOutdated, and
// the caller then asks for a new one.
//
// The owner is not checked: whoever knows a lease's ID may attach the keys that they may write.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_ATTACHER_H_
#define TROUPE_KVSTORE_LEASES_LEASE_ATTACHER_H_

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/leases/lease_cleaner.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/service/lease_guards.h"
#include "kvstore/store/recent_cache.h"
#include "kvstore/store/task_runner.h"

namespace troupe::leases {

class LeaseAttacher final : public LeaseGuards {
 public:
  LeaseAttacher(const LeaseTable& table, const LeaseCleaner& cleaner, const TaskRunner& runner)
      : table_(table), cleaner_(cleaner), runner_(runner) {}

  Future<WriteKey> GuardFor(uint64_t lease, ShardId shard, Duration timeout) override;
  void ForgetGuard(uint64_t lease, ShardId shard) override { versions_.Erase({lease, shard}); }

 private:
  using Participant = std::pair<uint64_t, ShardId>;
  // The callers that wait for one Join, by its deadline. The limits on their requests bound them.
  using Joins = std::map<std::pair<Participant, Instant>, std::vector<Reply<WriteKey>>>;

  void FinishJoin(Participant participant, Instant deadline, const absl::StatusOr<uint64_t>& version);
  // Gives the version of the participant row; kNotFound if the lease has ended.
  Task<uint64_t> Join(uint64_t lease, ShardId shard, Instant deadline) const;
  WriteKey Guard(uint64_t lease, ShardId shard, uint64_t version) const;

  const LeaseTable& table_;
  const LeaseCleaner& cleaner_;
  const TaskRunner& runner_;

  RecentCache<Participant, uint64_t> versions_;
  Mutex mutex_;
  Joins joins_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_ATTACHER_H_
