// Bounds the staleness of a replica's state, for reads that need not be linearizable.
#ifndef TROUPE_KVSTORE_REPLICA_READS_FRESHNESS_TRACKER_H_
#define TROUPE_KVSTORE_REPLICA_READS_FRESHNESS_TRACKER_H_

#include <cstdint>
#include <map>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/reads/state_age.h"
#include "kvstore/replica/state_machine.h"

namespace troupe::replica {

class FreshnessTracker {
 public:
  FreshnessTracker(ShardId shard, const ReplicaHost& host, const ShardStateMachine& state)
      : shard_(shard), host_(host), state_(state) {}

  // Learns from heartbeats and their replies. `sent_at` is by the cluster's clock.
  void OnMessage(const raft::Raft& raft, const raft::Message& message, uint64_t sent_at, Instant now);
  // At the time `then`, nothing beyond `committed` was committed.
  void Learn(Instant then, raft::LogIndex committed) { age_.Learn(then, committed, state_.applied_index()); }

  // Whether the state may serve such a read without asking other replicas.
  bool Satisfies(const Freshness& wanted, const raft::Raft& raft, Instant now) const;

 private:
  const ShardId shard_;
  const ReplicaHost& host_;
  const ShardStateMachine& state_;
  StateAge age_;
  std::map<raft::ReplicaId, Instant> replied_at_;  // when each peer sent its last heartbeat reply
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_READS_FRESHNESS_TRACKER_H_
