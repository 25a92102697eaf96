// One call, with all its attempts. They overlap when a new leader is asked before the old one has replied. Any of them
// may bring the result, but only the latest decides on a retry. Each attempt finds the actor's shard again, so a
// split is like a change of leader. A call for a whole shard ends with a SplitError instead.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_ROUTED_CALL_H_
#define TROUPE_DURABLE_ACTORS_OWNER_ROUTED_CALL_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "cluster/tracing/tracer.h"
#include "durable/actors/owner/virtual_router.h"
#include "kvstore/service/attempt_counter.h"
#include "kvstore/service/router.h"

namespace troupe::durable {

class VirtualRouter::RoutedCall : public std::enable_shared_from_this<RoutedCall> {
 public:
  RoutedCall(VirtualRouter& router, pb::OwnerCall&& call, Duration timeout, Done<actor::v1::Reply> done);
  // A stopped executor drops the timer of a retry.
  ~RoutedCall();

  // Begins the next attempt, if `last` is the latest.
  void Attempt(int last, Routes::Tried tried = {}, const absl::Status& refusal = absl::OkStatus());
  // Returns whether the call is still in progress.
  bool FollowLeader();

 private:
  Executor& executor() const { return router_.router_.executor(); }
  Routes& routes() const { return router_.router_.routes(); }
  ShardId CurrentShard() const;

  bool ShouldReturnToClient() const;
  Future<actor::v1::Reply> Send(ShardId shard, const Routes::Target& target);
  void OnResult(int attempt, ShardId shard, raft::ReplicaId replica, Routes::Tried tried, CallResult&& result);
  void RetryLater(int attempt, const absl::Status& error);
  void Fail(int attempt, const absl::Status& error);
  void Finish(CallResult&& result);

  VirtualRouter& router_;
  pb::OwnerCall call_;
  const Instant began_;
  const Instant deadline_;
  RequestId own_id_;
  std::optional<uint64_t> reported_as_;
  TraceSpan span_;
  Done<actor::v1::Reply> done_;  // for whoever sets finished_
  std::atomic<bool> finished_ = false;
  std::atomic<bool> turn_was_undone_ = false;  // a handler may have run in an attempt that was not committed
  std::atomic<bool> watched_ = false;
  AttemptCounter attempts_;                                // an attempt takes effect by being committed
  std::atomic<int64_t> retries_while_stopping_since_ = 0;  // in nanoseconds
  std::atomic<ShardId> shard_ = 0;                         // that of the latest attempt
  std::atomic<uint64_t> term_ = 0;                         // the shard's, as known at the latest attempt
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_ROUTED_CALL_H_
