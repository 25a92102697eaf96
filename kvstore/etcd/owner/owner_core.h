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
  // For renewals, and again for other requests. So many renewals fit in a log entry beside a full batch.
  static constexpr size_t kMaxWaiting = 4096;
  static constexpr size_t kMaxWaitingBytes = 32 << 20;

  OwnerCore(uint64_t term, Duration purge_delay) : term_(term), purge_delay_(purge_delay) {}

  void Add(OwnerRequest request, Reply<ListenerAnswer> reply);
  // Refuses what waits. The batch in progress is still answered.
  void Resign();
  // Treats that like a change of leader: fences once the clock has settled, and expires no lease before.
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
  // After Begin.
  void CheckInvariants() const;

 private:
  struct WaitingRequest : OwnerRequest {
    Reply<ListenerAnswer> reply;
    PastTallies tallies = {};
    size_t commit_bytes = 0;  // as far as a returned commit has shown

    size_t weight() const { return std::max(bytes, commit_bytes); }
  };

  bool exists() const { return head_.closed() != EtcdHead::DELETED; }
  bool is_open() const { return head_.closed() == EtcdHead::OPEN; }
  bool holds_writes() const { return is_open() && (head_.has_staged() || needs_adoption_); }
  bool has_requests() const { return !renewals_.empty() || !writes_.empty(); }
  Instant MaintenanceDue() const;
  bool CanRenew() const;
  bool CanWrite(Instant now) const;
  void Take(WaitingRequest& request);
  void TakeRenewals();
  void TakeWrites();
  void TakeSmallWrites();
  // These two end a batch whose commit has had no effect.
  void PostponeLargeWrites(const absl::Status& error, const BatchResult& attempted, Instant now);
  void RepeatRenewalsAlone(const absl::Status& error, Instant now);
  // Puts the batch's unanswered requests back in front. Those with new tallies have had a turn, and go last.
  void EndBatch(std::map<size_t, PastTallies> tallies = {});
  void Reject(std::deque<WaitingRequest>& queue, const absl::Status& error);
  void Answer(Reply<ListenerAnswer>& reply, EtcdWriteResult result) const;
  void ScheduleExpiry(int64_t lease, std::optional<Duration> delay, Instant now);
  void SchedulePurge(Instant now);
  void CheckNextHead(const EtcdHead& next) const;

  const uint64_t term_;
  const Duration purge_delay_;
  bool resigned_ = false;

  std::deque<WaitingRequest> renewals_;
  std::deque<WaitingRequest> writes_;
  size_t waiting_bytes_ = 0;
  std::shared_ptr<BatchPlan> plan_;         // the batch in progress
  std::vector<WaitingRequest> taken_;       // its requests, whose writes are in the plan
  Reply<ListenerAnswer> deleter_;           // waits for the last stage of its deletion
  std::optional<EtcdOutcome> txn_outcome_;  // the deleter's, if it sent a Txn
  InheritedDeletion inherited_;
  bool maintained_last_ = false;
  std::optional<size_t> retried_writes_;  // the next batch repeats one that the shard refused, and takes no more
  Instant paused_until_;                  // for the owner's own work, after a failure
  Instant large_writes_due_;              // the end of the pause after a returned commit
  bool took_small_writes_ = false;        // the last batch came from TakeSmallWrites
  bool renewed_last_ = false;             // within that pause
  Instant fence_due_ = Instant::Never();  // after a jump of the clock

  // As of the last commit. Valid while `fenced_`.
  bool fenced_ = false;
  EtcdHead head_ = DeletedHead(0);
  uint64_t head_version_ = 0;
  bool needs_adoption_ = false;
  std::map<int64_t, Instant> expiry_of_;
  std::set<std::pair<Instant, int64_t>> expiries_;
  Instant compaction_due_ = Instant::Never();
  int64_t purge_below_ = 0;
  int64_t next_purge_below_ = 0;
  Instant next_purge_due_ = Instant::Never();
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_OWNER_CORE_H_
