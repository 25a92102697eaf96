// Takes the locks of one attempt.
//
// A request's first attempt locks all shards in parallel, and never waits. The second locks one shard after the other,
// ascending, and waits. A waiter then holds only lower shards, so there is no deadlock. Further attempts alternate,
// because on slow disks the shards of a large transaction cannot be locked one by one in time. While the home has no
// leader, every attempt begins there and so holds nothing.
#ifndef TROUPE_KVSTORE_TXN_LOCKER_H_
#define TROUPE_KVSTORE_TXN_LOCKER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "actor/base/random.h"
#include "kvstore/service/shard_steps.h"
#include "kvstore/txn/resolver.h"

namespace troupe::txn {

struct LockRound {
  // Whether this shard answered so.
  bool Has(size_t part, TxnProgress progress) const;
  bool AllHave(TxnProgress progress) const;

  TxnAttempt attempt;
  std::vector<absl::StatusOr<Outcomes>> answers;  // for the first parts; the others were not asked
  size_t parts = 0;
};

// Its tasks must all run in one TaskRunner.
class Locker {
 public:
  Locker(Router& router, Resolver& resolver, Random random) : router_(router), resolver_(resolver), random_(random) {}

  // The first part's shard is the home. `number` counts the request's rounds from 0. From the third on, it backs off
  // first.
  Task<LockRound> Lock(const std::vector<ShardSteps>& parts, int number, bool only_reads, TxnCall call);
  // Only if no Commit was sent. It does not wait.
  void Release(const std::vector<ShardSteps>& parts, const LockRound& round, const TxnCall& call);
  // Why the round did not get all locks. kUnavailable if another round may.
  absl::Status WhyNotLocked(const std::vector<ShardSteps>& parts, const LockRound& round) const;

  uint64_t retries() const { return retries_; }

 private:
  Router& router_;
  Resolver& resolver_;
  Random random_;
  std::atomic<uint64_t> retries_ = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_LOCKER_H_
