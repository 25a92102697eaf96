// Parks the writes that name a locked row at the leader, and passes all others on to the ProposalQueue. Waiting thus
// costs no log entries. The state machine checks the locks again, so safety does not depend on this class.
//
// A request is a plain write, a Lock, or an end: the Commit, Finish or Release of a transaction's attempt (TxnPart).
// An end never waits. A holder is an attempt whose Lock has been applied.
//
//   Order:     a Lock waits behind the older requests that it conflicts with. Other requests hold nothing, so they pass
//              whenever their rows are free. They get an age when they arrive, and become the oldest after
//              kPatienceWithHolders.
//   Yielding:  a request that only younger holders keep waiting asks them to yield (wound-wait). So the oldest request
//              of the cluster gets all its locks, and no cycle lasts.
//   Overload:  a Lock is refused as soon as it cannot expect its turn in time. A full queue refuses its youngest.
//
// It goes by the locks as they will be after the proposed entries, so a waiter follows a release in the same entry.
//
// A row that neither branch writes has a shared lock, which reads and comparisons pass. Once its TTL is over they wait,
// or the holder could commit on a key that others saw expired.
//
// A queue in which all wait until just before their deadlines commits nothing. So a Lock's expected wait is its
// position times the median of the recent turns, and the last quarter of its timeout, at most 1.5 s, is kept for
// committing.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_PARKED_WRITES_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_PARKED_WRITES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/replica/writes/proposal_queue.h"
#include "kvstore/replica/writes/wait_queue.h"

namespace troupe::replica {

class ParkedWrites {
 public:
  using Outcomes = ProposalQueue::Outcomes;

  ParkedWrites(ShardId shard, const ReplicaHost& host, const ShardStateMachine& state, ProposalQueue& proposals)
      : shard_(shard), host_(host), state_(state), locks_(state.locks()), proposals_(proposals) {}

  // Until the leader has `applied_earlier_terms`, its log may hold an earlier leader's Locks, which nothing here shows.
  void Add(WriteKeys&& request, Reply<Outcomes>&& reply, Instant now, bool applied_earlier_terms);
  // Passes a request on at once. A replica that does not lead uses this in place of Add, since it may win an election
  // and then propose the request. A Lock must be known by then, or its Release would find nothing to release.
  void PassOn(WriteKeys&& request, Reply<Outcomes>&& reply);
  // Passes on the requests that need not wait any longer. Returns whether any did.
  bool Wake(Instant now);
  // Refuses the requests that are out of time, and lets Wake repeat the requests to yield.
  void Tick(Instant now);
  void AskToYield(const Intent& holder);
  void RejectAll(const absl::Status& error);

  // While it is set, all holders are asked to yield, and no new Lock passes.
  void set_draining(bool draining);
  // Whether no Lock is on its way through the log.
  bool has_no_claims() const { return claims_->locking.empty(); }
  size_t size() const { return queue_.entries().size(); }
  void CheckInvariants() const;

 private:
  using Entry = WaitQueue::Entry;
  using ClaimGuard = ProposalQueue::ClaimGuard;
  enum class WaiterKind { kPlainWrite, kLock };
  // The Locks and ends that have passed and are not answered yet, so that the lock table does not show them. Their
  // ClaimGuards remove them, and may outlive this object.
  struct Claims {
    std::multimap<RowKey, bool> rows;    // those of the Locks, and whether each is shared
    std::multiset<std::string> locking;  // their attempts
    size_t bytes = 0;                    // the sum of their IntentBytes
    std::multiset<std::string> ending;   // the attempts with a Commit, Finish or Release
    bool changed = false;                // whether Wake has a reason to look again, other than the lock table
  };

  Entry MakeWaiter(WriteKeys&& request, Reply<Outcomes>&& reply, Instant now);
  void AddEnd(WriteKeys&& request, Reply<Outcomes>&& reply, bool applied_earlier_terms);
  // Dismisses the waiting Locks that this Release cancels. Returns whether there were any.
  bool CancelWaitingLocks(const TxnPart& release);
  // A waiter is parked in `queue_`, passed on to the ProposalQueue, or dismissed with an answer.
  void Park(const Entry& waiter, Instant now);
  void Pass(const Entry& waiter);
  void Dismiss(const Entry& waiter, const absl::StatusOr<Outcomes>& answer);
  // Passes the waiters of this kind that need not wait, the oldest first, and raises `longest_turn` to the longest time
  // that one has spent at the front. Returns false if it stopped because the ProposalQueue is full.
  bool PassUnblocked(WaiterKind kind, Instant now, Duration& longest_turn);
  // Calls `leaves` with each waiter, the oldest first. Returns whether any has left.
  bool DismissIf(absl::FunctionRef<bool(LockWaiter&)> leaves, const absl::StatusOr<Outcomes>& answer);

  // These three also ask the younger holders to yield.
  bool MustWait(const Entry& waiter, Instant now);
  bool WaitsForHolders(const Entry& waiter, Instant now);
  bool WaitsForSpace(const Entry& lock);
  // Whether the request conflicts with a Lock that is on its way through the log.
  bool IsClaimed(const WriteKeys& request) const;
  bool IsEnding(const Intent& holder) const { return claims_->ending.contains(holder.lock.part->attempt); }
  bool CannotExpectTurn(const LockWaiter& waiter, Instant now) const;
  void AskHoldersOfExpiredKeysToYield(Instant now);
  void PromoteOverdue(Instant now);
  void RefuseBacklog(Instant now);
  ClaimGuard ClaimRows(const WriteKeys& lock);
  ClaimGuard ClaimEnd(const std::string& attempt);

  const ShardId shard_;
  const ReplicaHost& host_;
  const ShardStateMachine& state_;
  const LockTable& locks_;
  ProposalQueue& proposals_;
  const std::shared_ptr<Claims> claims_ = std::make_shared<Claims>();
  WaitQueue queue_;
  // The oldest Lock whose intent does not fit into the lock table. Younger Locks wait behind it. Wake resets it.
  std::weak_ptr<LockWaiter> lacks_space_;
  std::set<std::string> asked_;  // the attempts that were asked to yield, and are not asked again for now
  Instant asks_again_;           // when Tick next clears `asked_`
  uint64_t arrivals_ = 0;        // counts the waiters, to order those of equal age
  uint64_t woken_at_ = 0;        // LockTable::changes at the last Wake
  bool draining_ = false;        // set while a barrier needs the shard free of locks (barrier.h)
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_PARKED_WRITES_H_
