// Ends an attempt whose fate is unknown. Any number of resolvers may work on the same attempt at any time.
//
//   1. Move the fence at its home, unless it has moved. Now no Commit of the attempt can succeed.
//   2. Read the decision.
//   3. If there is one, finish the other shards and then delete it. Otherwise release the locks.
//
// Moving a fence also fails the group's other uncommitted attempts at that home, which their coordinators retry. So for
// an overdue intent it first asks the coordinator, and leaves a running attempt alone however long that takes.
//
// Intents and decisions are overdue after a second. A home has one fence for each of 256 groups of coordinators, so an
// abort leaves no row behind. When a home splits, its fences and decisions follow their tag, so they are found by key.
#ifndef TROUPE_KVSTORE_TXN_RESOLVER_H_
#define TROUPE_KVSTORE_TXN_RESOLVER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"
#include "kvstore/txn/attempt_table.h"
#include "kvstore/txn/coordinator_link.h"

namespace troupe::txn {

// Thread-safe.
class Resolver final : public ShardListener {
 public:
  Resolver(Cluster& cluster, Router& router, const CoordinatorLink& coordinators, AttemptTable& own_attempts);

  // For this node's group, with the version of its fence as far as it is known here.
  TxnAttempt NewAttempt(ShardId home, ClientId random);
  // `locked` are the shards to release if the attempt has not committed.
  Task<absl::Status> Resolve(TxnAttempt attempt, std::vector<ShardId> locked, TxnCall call);
  // Sends Finish to the other shards of a Commit that has succeeded, and returns their answers.
  Task<std::vector<absl::StatusOr<Outcomes>>> Finish(TxnAttempt attempt, TxnPart commit, TxnCall call);
  // Only for an attempt that cannot commit. The future may be dropped, since a lock that stays becomes overdue.
  Future<Outcomes> Release(ShardId shard, const TxnAttempt& attempt, const std::string& traceparent);

  uint64_t resolved() const { return resolved_; }

  void OnLeadershipGained(ShardId, SlotRange, raft::Term) override {}
  void OnLeadershipLost(ShardId) override {}
  void OnSystemRowWritten(ShardId, const KeyWrite&) override {}
  void OnAttemptOverdue(ShardId shard, const UnfinishedAttempt& overdue) override;
  void OnYieldWanted(const UnfinishedAttempt& attempt) override { coordinators_.AskToYield(attempt); }

 private:
  // Returns whether the attempt needed it.
  Task<bool> ClearOverdue(ShardId shard, TxnAttempt attempt, UnfinishedAttempt overdue);
  // Each of a dead coordinator's Locks would hold up the queue until it is overdue too.
  void CancelWaitingLocks(ShardId shard, const std::string& coordinator);
  Task<absl::Status> MoveFence(TxnAttempt attempt, TxnCall call);
  // Steps 2 and 3.
  Task<absl::Status> FollowDecision(TxnAttempt attempt, std::vector<ShardId> locked, TxnCall call);
  // Deletes the decision soon, together with others of its home.
  void Forget(const TxnAttempt& attempt);
  Task<absl::Status> DeleteDecisionsSoon();
  TxnRows RowsOf(ShardId shard) const { return TxnRows(router_.map().RangeOf(shard)); }
  Duration Left(const TxnCall& call) const { return call.deadline - router_.executor().Now(); }

  Router& router_;
  const CoordinatorLink& coordinators_;
  AttemptTable& own_attempts_;
  const uint32_t group_;
  const TaskRunner runner_;
  std::atomic<uint64_t> resolved_ = 0;
  Mutex mutex_;
  std::map<ShardId, uint64_t> fence_versions_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::pair<ShardId, UnfinishedAttempt>> resolving_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, std::vector<std::string>> finished_ TROUPE_GUARDED_BY(mutex_);  // attempts, by home
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_RESOLVER_H_
