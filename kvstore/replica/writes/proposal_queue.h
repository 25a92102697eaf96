// Client writes from their arrival to their reply. Writes that wait together become one log entry.
//
// Proposals are not held back to fill entries. Waiting for a sync or for the previous entry makes them no larger, and
// lowers throughput.
//
// The writes of leases and locks pass the others, and have a reserve in a full queue. So do the commits of an etcd
// keyspace: it has one in flight, which its renewals and locks wait for. A large one lets as many bytes of ordinary
// writes go first, so busy keyspaces cannot starve those in turn.
//
// While the shard is paced for a follower, a write whose class has no credit is held (write_bytes.h), and later ones
// pass it unless they depend on it. A keyspace's large commit is returned to its owner instead, because the keyspace's
// renewals and small writes would wait behind it.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_PROPOSAL_QUEUE_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_PROPOSAL_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/host/shard_clock.h"
#include "kvstore/replica/writes/write_bytes.h"

namespace troupe {
class Tracer;
}  // namespace troupe

namespace troupe::replica {

struct VoterSpace;

// What a request counts against the limit of a queue.
size_t RequestBytes(const WriteKeys& request);

// Up to this size, the writes of leases, locks and keyspaces are urgent. Any request of the lock service is smaller.
inline constexpr size_t kMaxUrgentBytes = 8 << 10;

// Whether a keyspace's commit was returned for lack of credit. It has had no effect, and its owner should try later.
inline constexpr char kReturnedByPacingPayload[] = "troupe/returned-by-pacing";
inline bool IsReturnedByPacing(const absl::Status& error) {
  return error.GetPayload(kReturnedByPacingPayload).has_value();
}

class ProposalQueue {
 public:
  using Outcomes = std::vector<WriteOutcome>;
  // Stands for what ParkedWrites has reserved for a write, such as the rows of a Lock. Destroying it releases that.
  using ClaimGuard = std::shared_ptr<void>;

  // ReplicaHost explains the arguments. Without `cluster_version`, entries have the oldest format that fits.
  explicit ProposalQueue(ShardId shard, Tracer* tracer = nullptr, LimitScale scale = {},
                         const std::atomic<uint32_t>* cluster_version = nullptr)
      : shard_(shard), tracer_(tracer), scale_(scale), cluster_version_(cluster_version) {}

  // Rejects the write if the queue is full. `claim` is kept until the write is answered. `intent` has the steps that a
  // Commit or Finish will run, if they are known. A write `may_overtake` if it needs no queued one to unlock its rows.
  void Add(WriteKeys&& write, Reply<Outcomes>&& reply, ClaimGuard claim = nullptr, const WriteKeys* intent = nullptr,
           bool may_overtake = false);
  bool HasSpaceFor(const WriteKeys& write) const { return Fits(RequestBytes(write), kOrdinaryLimitMultiple); }
  // A leader proposes the waiting writes, unless its state machine is `backlogged`. A follower rejects them. While no
  // leader is known, they keep waiting. They also wait once their part of `allowance` is used up, or all of
  // `disk_allowance` (SpaceAccount::AllowanceForProposals). Returns what was used of the former.
  WriteBytes Propose(raft::Raft& raft, const ShardClock& clock, Instant now, bool backlogged,
                     const WriteBytes& allowance = WriteBytes::Unlimited(), uint64_t disk_allowance = UINT64_MAX);
  // Replies to the proposals that these applied entries decide. `outcomes` has one element per entry and request.
  void Complete(const std::vector<raft::EntryPtr>& entries, const std::vector<std::vector<Outcomes>>& outcomes);

  // These three affect only writes that are not proposed yet.
  void RejectWithoutSpace(const VoterSpace& space);
  void RejectWaiting(const absl::Status& error);
  void RejectNearDeadline(Instant now);
  // Tells the callers of proposed writes that the outcome is unknown.
  void AbandonProposed() { proposed_.clear(); }
  // For entries that can have no effect, whether they commit or not.
  void RejectProposed(const absl::Status& error);

  // Whether the last Propose held or returned a write for lack of credit.
  bool paced() const { return paced_; }
  // Whether pacing has held a renewal of a lease, or a commit that renewals wait for, long enough to endanger it.
  bool DelaysRenewals(Instant now) const;
  bool has_waiting() const { return !waiting_.empty(); }
  bool has_proposed() const { return !proposed_.empty(); }
  bool empty() const { return waiting_.empty() && proposed_.empty(); }
  void CheckInvariants() const;

 private:
  // Where a write enters the queue. The values are in ascending order.
  enum class Precedence {
    kOrdinary,     // at the end
    kAlternating,  // a keyspace's large commit: after as many bytes of ordinary writes as it has itself
    kUrgent,       // before all that are not urgent
  };
  // Up to which multiple of the queue's limits a write is admitted.
  static constexpr size_t kOrdinaryLimitMultiple = 1;
  static constexpr size_t kAlternatingLimitMultiple = 2;
  static constexpr size_t kUrgentLimitMultiple = 3;
  static constexpr size_t kUnlockingLimitMultiple = 4;

  // What a request adds to its entry.
  struct Cost {
    size_t bytes = 0;         // RequestBytes
    size_t loaded_bytes = 0;  // an upper bound on the stored values that each replica loads to evaluate it
    size_t result_bytes = 0;  // an upper bound on what its reads return
    bool alone = false;       // whether it needs an entry of its own
  };
  struct Proposal {
    Reply<Outcomes> reply;
    ClaimGuard claim;
  };
  struct Waiting : Proposal {
    WriteKeys write;
    Cost cost;
    Precedence precedence = Precedence::kOrdinary;
    bool may_overtake = false;              // as given to Add
    bool leaves = false;                    // its reply is taken, and it is removed in the same call
    Instant held_since = Instant::Never();  // when pacing first held it back

    WriteClass write_class() const;
  };
  class HeldWrites;

  static Cost CostOf(const WriteKeys& steps);
  static Precedence PrecedenceOf(const WriteKeys& request, size_t bytes);
  std::vector<Waiting>::iterator PositionFor(Precedence precedence, size_t bytes);
  static size_t LimitMultipleFor(const WriteKeys& write, Precedence precedence);
  bool Fits(size_t bytes, size_t limit_multiple) const;
  void DropAbandonedWrites();
  // Returns the writes of the next entry, from `next` on, and charges them to `used`. Advances `next` past them and
  // past the writes that are held.
  std::vector<Waiting*> ChooseEntry(size_t& next, HeldWrites& held, WriteBytes& used, const WriteBytes& allowance,
                                    size_t max_bytes, Instant now);
  raft::Proposed ProposeEntry(raft::Raft& raft, const std::vector<Waiting*>& entry, const ShardClock& clock,
                              Instant now) const;
  void MarkProposed(const std::vector<Waiting*>& entry, const raft::Proposed& proposed);
  void RemoveLeavingWrites();
  // `outcomes` has one element for each of the proposals of the committed entry.
  static void ReplyWithOutcomes(std::vector<Proposal>& proposals, const std::vector<Outcomes>& outcomes);
  // For the proposals of an entry that can never commit.
  void RejectSuperseded(std::vector<Proposal>& proposals) const;

  const ShardId shard_;
  Tracer* const tracer_;
  const LimitScale scale_;
  const std::atomic<uint32_t>* const cluster_version_;
  // The writes that are not in the log yet, in the order in which they will be proposed. The urgent ones come first.
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;  // the sum of their Cost::bytes
  bool paced_ = false;        // each Propose clears it, and sets it again if it holds or returns a write
  // The callers of each proposed entry, in the order of its requests, until applied entries decide its fate. The key
  // is the index and the term, because a later leader's entry may take the same index.
  std::map<std::pair<raft::LogIndex, raft::Term>, std::vector<Proposal>> proposed_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_PROPOSAL_QUEUE_H_
