// Client writes from their arrival to their reply. Writes that wait together become one log entry.
//
// Proposals are not held back to fill entries. Waiting for a sync or for the previous entry makes them no larger, and
// lowers throughput.
//
// The writes of leases and locks pass the others, and have a reserve in a full queue. So do the commits of an etcd
// keyspace: it has one in flight, which its renewals and locks wait for. A large one lets as many bytes of ordinary
// writes go first, so busy keyspaces cannot starve those in turn.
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

// What a request counts against the limit of a queue.
size_t RequestBytes(const WriteKeys& request);

class ProposalQueue {
 public:
  using Outcomes = std::vector<WriteOutcome>;

  // ReplicaHost explains the arguments.
  explicit ProposalQueue(ShardId shard, Tracer* tracer = nullptr, LimitScale scale = {},
                         const std::atomic<bool>* scales_replicated_limits = nullptr)
      : shard_(shard), tracer_(tracer), scale_(scale), scales_replicated_limits_(scales_replicated_limits) {}

  // Rejects the write if the queue is full. `claim` is kept until the write is answered. `intent` has the steps that a
  // Commit or Finish will run, if they are known. A write `may_overtake` if it needs no queued one to unlock its rows.
  void Add(WriteKeys&& write, Reply<Outcomes>&& reply, std::shared_ptr<void> claim = nullptr,
           const WriteKeys* intent = nullptr, bool may_overtake = false);
  bool HasSpaceFor(const WriteKeys& write) const { return Fits(RequestBytes(write), /*factor=*/1); }
  // A leader proposes the waiting writes, unless its state machine is `backlogged`. A follower rejects them. While no
  // leader is known, they keep waiting. They also wait once `allowance` is used up. Returns what was used.
  WriteBytes Propose(raft::Raft& raft, const ShardClock& clock, Instant now, bool backlogged,
                     WriteBytes allowance = WriteBytes::Unlimited());
  // Replies to the proposals that these applied entries decide. `outcomes` has one element per entry and request.
  void Complete(const std::vector<raft::EntryPtr>& entries, const std::vector<std::vector<Outcomes>>& outcomes);

  // These two affect only writes that are not proposed yet.
  void RejectWaiting(const absl::Status& error);
  void RejectNearDeadline(Instant now);
  // Tells the callers of proposed writes that the outcome is unknown.
  void AbandonProposed() { proposed_.clear(); }
  // For entries that can have no effect, whether they commit or not.
  void RejectProposed(const absl::Status& error);

  bool has_proposed() const { return !proposed_.empty(); }
  bool empty() const { return waiting_.empty() && proposed_.empty(); }
  void CheckInvariants() const;

 private:
  enum class Precedence { kOrdinary, kAlternating, kUrgent };
  // What a request adds to its entry.
  struct Cost {
    size_t bytes = 0;
    size_t loaded_bytes = 0;
    size_t result_bytes = 0;
    bool alone = false;
  };
  struct Proposal {
    Reply<Outcomes> reply;
    std::shared_ptr<void> claim;
  };
  struct Waiting : Proposal {
    WriteKeys write;
    Cost cost;
    Precedence precedence = Precedence::kOrdinary;
  };

  static Cost CostOf(const WriteKeys& steps);
  static Precedence PrecedenceOf(const WriteKeys& request, size_t bytes);
  std::vector<Waiting>::iterator PositionFor(Precedence precedence, size_t bytes);
  bool Fits(size_t bytes, size_t factor) const;

  const ShardId shard_;
  Tracer* const tracer_;
  const LimitScale scale_;
  const std::atomic<bool>* const scales_replicated_limits_;
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  bool paced_ = false;  // the last allowance was used up
  // Keyed by index and term, because a later leader's entry may take the same index.
  std::map<std::pair<raft::LogIndex, raft::Term>, std::vector<Proposal>> proposed_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_PROPOSAL_QUEUE_H_
