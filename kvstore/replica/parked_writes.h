// Parks the writes that name a locked row at the leader, and passes all others on to the ProposalQueue. Waiting thus
// costs no log entries. The state machine checks the locks again, so safety does not depend on this queue.
//
// A Lock that has passed claims its rows until it is answered. A Lock also queues behind earlier parked requests, which
// it could otherwise starve. Other requests hold nothing, so they may overtake.
#ifndef TROUPE_KVSTORE_REPLICA_PARKED_WRITES_H_
#define TROUPE_KVSTORE_REPLICA_PARKED_WRITES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/replica/lock_table.h"
#include "kvstore/replica/proposal_queue.h"

namespace troupe::replica {

class ParkedWrites {
 public:
  using Outcomes = ProposalQueue::Outcomes;

  // The tracer may be null.
  ParkedWrites(ShardId shard, Tracer* tracer, const LockTable& locks, ProposalQueue& proposals)
      : shard_(shard), tracer_(tracer), locks_(locks), proposals_(proposals) {}

  // Rejects the request if it must wait and too many do.
  void Add(WriteKeys&& request, Reply<Outcomes>&& reply);
  // Passes on the requests that need not wait any longer, in the order of their arrival. Returns whether any did.
  bool Wake();
  void RejectNearDeadline(Instant now);
  void RejectAll(const absl::Status& error);

  // While it is set, new and parked Locks get kBusy.
  void set_draining(bool draining);
  // Whether no Lock is on its way through the log.
  bool has_no_claims() const { return claims_->rows.empty(); }
  size_t size() const { return parked_.size(); }

 private:
  using Rows = std::multimap<RowKey, std::monostate>;
  // Claims may outlive the queue.
  struct Claims {
    Rows rows;
    uint64_t ended = 0;
  };
  struct Parked {
    WriteKeys request;
    Reply<Outcomes> reply;
    TraceSpan span = {};
  };

  // Returns whether the request has left the queue.
  bool TryPass(WriteKeys& request, Reply<Outcomes>& reply);
  bool MustWait(const WriteKeys& request) const;
  void Park(Parked parked);
  std::shared_ptr<void> Claim(const WriteKeys& lock);
  // Removes the requests for which `leaves` is true. It sees the ones before them that stay as parked.
  template <typename Predicate>
  void Sift(Predicate leaves);

  const ShardId shard_;
  Tracer* const tracer_;
  const LockTable& locks_;
  ProposalQueue& proposals_;
  const std::shared_ptr<Claims> claims_ = std::make_shared<Claims>();
  std::vector<Parked> parked_;
  Rows parked_rows_;
  std::vector<std::string> parked_prefixes_;
  size_t parked_bytes_ = 0;
  uint64_t woken_at_ = 0;  // the changes of locks and claims that Wake has seen
  bool draining_ = false;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_PARKED_WRITES_H_
