// Takes a request's locks. It sends all Locks at once, and the leaders let them wait by age
// (kvstore/replica/writes/parked_writes.h). An attempt that is asked to yield before it has all its locks is replaced
// by a new one of the same age. It has sent no Commit, so releasing it needs no fence.
#ifndef TROUPE_KVSTORE_TXN_LOCKER_H_
#define TROUPE_KVSTORE_TXN_LOCKER_H_

#include <atomic>
#include <cstdint>

#include "actor/base/random.h"
#include "kvstore/txn/attempt_table.h"
#include "kvstore/txn/lock_round.h"
#include "kvstore/txn/outage_detector.h"
#include "kvstore/txn/resolver.h"

namespace troupe::txn {

// Its tasks must all run in one TaskRunner.
class Locker {
 public:
  Locker(ActorSystem& system, Router& router, Resolver& resolver, AttemptTable& attempts, Random random)
      : router_(router),
        resolver_(resolver),
        attempts_(attempts),
        outages_(system, router, attempts),
        random_(random) {}

  // From a request's third round on, it backs off first. An error means that the time is up, and nothing was sent:
  // kUnavailable if that was spent waiting for a shard.
  Task<LockRound> Lock(LockRequest& request);
  // Only if no Commit was sent. It does not wait.
  void Release(const LockRequest& request, const LockRound& round);
  // All shards have finished the attempt.
  void Finished(const LockRound& round) { attempts_.End(round.attempt); }
  // Why the round did not get all locks. kUnavailable if another round may.
  absl::Status WhyNotLocked(const LockRequest& request, const LockRound& round) const;

  uint64_t retries() const { return retries_; }

 private:
  TxnAttempt NewAttempt(const LockRequest& request);
  Task<LockRound> LockUntilNotYielded(const LockRequest& request);
  // Starts the round's attempt.
  Future<LockAnswers> SendLocks(const LockRequest& request, LockRound& round);
  // Until a Commit is sent, even a request without an answer has done nothing.
  absl::Status AsDefinite(ShardId shard, const absl::Status& error) const;

  Router& router_;
  Resolver& resolver_;
  AttemptTable& attempts_;
  OutageDetector outages_;
  Random random_;
  std::atomic<uint64_t> retries_ = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_LOCKER_H_
