// The protocol of one keyspace's owner in one term: a state machine without threads, clocks or I/O.
//
// One batch is in progress while requests collect for the next. Each commit rewrites the head under a guard on its
// row's version, and a batch without changes checks that version by a linearizable read. Nothing is answered before
// that, so an owner that was deposed can neither write nor answer. At first, and whenever it is in doubt, the owner
// fences: it loads the head and the leases and rewrites the head, after which no earlier commit can land.
//
// Batches of requests take turns with those of maintenance, and both begin with all waiting renewals. So does a fence.
//
// Renewals never fail or wait because of the writes that share their commit. If the shard refuses it, they are repeated
// alone. A shard that is paced for a follower returns a large commit instead of queueing it. The owner then tries again
// after a pause, in which small commits of renewals and of small writes take turns.
//
// Maintenance stores its progress, so a new owner continues it:
//
//   Lease expiry     up to 1,000 in a commit, by the shard's clock
//   Large deletions  are staged at the next revision, which the last commit publishes. Only other leases' renewals
//                    proceed meanwhile. A full disk refuses one before it begins, unless its tombstones fit.
//   Compaction       once in each history period, up to the previous period's revision
//   Purge            1,000 events in a commit
//   Removal          the head is closed first, and in the end keeps only a revision, or begins the replacement
#ifndef TROUPE_KVSTORE_ETCD_OWNER_OWNER_CORE_H_
#define TROUPE_KVSTORE_ETCD_OWNER_OWNER_CORE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "actor/message/future.h"
#include "kvstore/etcd/owner/inherited_deletion.h"
#include "kvstore/etcd/owner/owner_batch.h"

namespace troupe::etcd {

struct OwnerRequest {
  using Result = ListenerAnswer;
  EtcdWrite write;
  size_t bytes = 0;
  std::shared_ptr<void> memory = nullptr;  // its part of the node's budget
};

class OwnerCore {
 public:
  // The maximum length of each of the two queues, for renewals and for other requests. This many renewals fit in a log
  // entry beside a full batch.
  static constexpr size_t kMaxWaiting = 4096;
  static constexpr size_t kMaxWaitingBytes = 32 << 20;

  OwnerCore(uint64_t term, Duration purge_delay) : term_(term), purge_delay_(purge_delay) {}

  void Add(OwnerRequest request, Reply<ListenerAnswer> reply);
  // Refuses the waiting requests and all later ones. The batch in progress is still answered.
  void Resign();
  // Treats the jump like a change of leader: fences once the clock has settled, and expires no lease before.
  void OnClockJumped(Instant now);

  // The next batch, or null. It must end with one of the two calls below, and is not valid after that.
  std::shared_ptr<const BatchPlan> Begin(Instant now);
  // The batch was committed or checked, and the head's row now has this version.
  void Succeed(BatchResult result, uint64_t head_version, Instant now);
  // `attempted` is null unless the error is that of a commit.
  void Fail(const absl::Status& error, const BatchResult* attempted, Instant now);

  // When Begin will have a batch, unless a request comes first.
  Instant NextDue() const;
  // Whether nothing is left to do, because the owner has resigned or the keyspace does not exist.
  bool finished() const;
  bool resigned() const { return resigned_; }
  // Call this only after Begin, since a request that was just added has no batch yet.
  void CheckInvariants() const;

 private:
  struct WaitingRequest : OwnerRequest {
    Reply<ListenerAnswer> reply;
    PastTallies tallies = {};  // how far earlier batches have measured a Txn's ranges at past revisions
    size_t commit_bytes = 0;   // what it adds to a commit; 0 until the shard has returned a commit that contained it

    // A small request can make a large commit, as when a put keeps the key's value.
    size_t weight() const { return std::max(bytes, commit_bytes); }
  };

  bool exists() const { return head_.closed() != EtcdHead::DELETED; }
  bool is_open() const { return head_.closed() == EtcdHead::OPEN; }
  // Whether writes must wait until maintenance has finished a staged deletion or has adopted the keyspace.
  bool holds_writes() const { return is_open() && (head_.has_staged() || needs_adoption_); }
  bool has_requests() const { return !renewals_.empty() || !writes_.empty(); }

  // The steps of Begin.
  void SchedulePurge(Instant now);
  // When the owner has work of its own, which is a fence or maintenance.
  Instant MaintenanceDue() const;
  bool CanRenew() const;
  bool CanWrite(Instant now) const;
  void PlanMaintenance(Instant now);
  void Take(WaitingRequest& request);
  void TakeRenewals();
  void TakeWrites();
  void TakeRenewalsOrSmallWrites(bool can_write);
  void TakeSmallWrites();

  // The steps of Succeed.
  void CheckResult(const BatchResult& result) const;
  void CheckNextHead(const EtcdHead& next) const;
  // Moves the head out of `result`.
  void UpdateHead(BatchResult& result, uint64_t head_version, Instant now);
  void UpdateExpiries(const BatchResult& result, Instant now);
  // Without a delay, the lease has ended and is forgotten.
  void ScheduleExpiry(int64_t lease, std::optional<Duration> delay, Instant now);
  void AnswerDeleter(const EtcdOutcome& deletion);
  void AnswerRequest(size_t index, RequestResult& result);
  void Answer(Reply<ListenerAnswer>& reply, EtcdWriteResult result) const;

  // Fail ends the batch with one of these four. The first three are for a commit that is known to have had no effect.
  void PostponeLargeWrites(const absl::Status& error, const BatchResult& attempted, Instant now);
  void RepeatWithoutAddingData(const absl::Status& error, const BatchResult& attempted);
  void RepeatRenewalsAlone(const absl::Status& error, Instant now);
  void FailAllRequests(const absl::Status& error, const BatchResult* attempted, Instant now);

  // Puts the batch's unanswered requests back in front. Those with new tallies have had a turn, and go last.
  void EndBatch(std::map<size_t, PastTallies> tallies = {});
  void Reject(std::deque<WaitingRequest>& queue, const absl::Status& error);

  const uint64_t term_;
  const Duration purge_delay_;  // how long compacted history stays readable
  bool resigned_ = false;       // set by Resign, for good

  // The requests that wait for a batch. `writes_` has all that are not renewals.
  std::deque<WaitingRequest> renewals_;
  std::deque<WaitingRequest> writes_;
  size_t waiting_bytes_ = 0;  // the sum of `bytes` over both queues

  // The batch in progress, from Begin to EndBatch. The write of taken_[i] has moved to plan_->requests[i].
  std::shared_ptr<BatchPlan> plan_;
  std::vector<WaitingRequest> taken_;
  bool took_small_writes_ = false;  // whether TakeSmallWrites has filled this batch

  // The caller whose request began the staged deletion. It waits until the last stage has committed, or until this
  // owner resigns or is in doubt. If the request was a Txn, the first commit has already decided its outcome.
  Reply<ListenerAnswer> deleter_;
  std::optional<EtcdOutcome> txn_outcome_;
  InheritedDeletion inherited_;  // the staged deletion that a fence found in the head

  // Whether the last batch, other than a fence, did maintenance. If so, waiting writes have the next turn.
  bool maintained_last_ = false;
  // Set when the shard refuses a commit, to the number of its writes that are retried. The next TakeWrites takes only
  // those and clears this, since a new write could get the commit refused again.
  std::optional<size_t> retried_writes_;
  // After a fence or maintenance has failed, neither is due before this time.
  Instant paused_until_;
  // After the shard has returned a commit of requests, only renewals and small writes are taken before this time.
  Instant large_writes_due_;
  // Whether renewals had the last turn within that pause. If so, small writes have the next one.
  bool renewed_last_ = false;
  // Set when the clock jumps. Begin clears it at this time, and fences.
  Instant fence_due_ = Instant::Never();

  // Whether the fields below describe the keyspace as of its last commit. A fence sets this. It is cleared when the
  // owner is in doubt, after a jump of the clock, and when an existing keyspace gets another incarnation.
  bool fenced_ = false;
  EtcdHead head_ = DeletedHead(0);
  uint64_t head_version_ = 0;  // the version of the head's row, which guards the next commit; 0 if there is no row
  // Whether the head is from the cluster before a recovery. All requests wait until maintenance has opened it again.
  bool needs_adoption_ = false;
  // When each lease is to be checked for expiry, by lease and by time. A fence rebuilds both, and each batch updates
  // the leases that it has touched.
  std::map<int64_t, Instant> expiry_of_;
  std::set<std::pair<Instant, int64_t>> expiries_;
  Instant compaction_due_ = Instant::Never();  // every successful batch computes it again
  // Maintenance may discard the history below `purge_below_`. At `next_purge_due_`, that rises to `next_purge_below_`,
  // which was the compacted revision `purge_delay_` earlier.
  int64_t purge_below_ = 0;
  int64_t next_purge_below_ = 0;
  Instant next_purge_due_ = Instant::Never();
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_OWNER_CORE_H_
