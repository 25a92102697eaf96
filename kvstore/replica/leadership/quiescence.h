// Decides which ticks reach Raft. An idle shard becomes quiescent: its replicas stop ticking, and node heartbeats stand
// in for the leader's. beats.h describes the protocol.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_QUIESCENCE_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_QUIESCENCE_H_

#include <cstdint>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/reads/freshness_tracker.h"

namespace troupe::replica {

class Quiescence {
 public:
  Quiescence(ShardId shard, const ReplicaHost& host, PeerTracker& peers, FreshnessTracker& freshness)
      : shard_(shard), host_(host), peers_(peers), freshness_(freshness) {}

  // `idle` says that the whole log is applied and no other part has work. A quiescent leader wakes at `next_expiry`,
  // by the shard's clock, unless that is 0.
  void Tick(raft::Raft& raft, bool idle, uint64_t next_expiry, Instant now);
  // What a leader's heartbeats say from the next tick on.
  void SetStall(Beats::Stall stall) { stall_ = stall; }
  // Call this before the replica acts on a request or message.
  void Wake(const raft::Raft& raft) {
    if (quiescent_) Resume(raft);
  }
  // Raft was told that the leader is gone, so the skipped ticks no longer count.
  void OnLeaderGone() { skipped_ticks_ = 0; }
  // Removes the shard from this node's heartbeats, and from the set of replicas that get no ticks.
  void Withdraw();

  bool quiescent() const { return quiescent_; }

 private:
  // These two return whether the replica is quiescent.
  bool TickLeader(raft::Raft& raft, bool idle, uint64_t next_expiry, Instant now);
  bool TickFollower(raft::Raft& raft, bool idle, Instant now);
  bool FollowersHaveAll(const raft::Raft& raft, Instant now) const;
  void Resume(const raft::Raft& raft);

  const ShardId shard_;
  const ReplicaHost& host_;
  PeerTracker& peers_;
  FreshnessTracker& freshness_;
  bool quiescent_ = false;
  Beats::Stall stall_ = Beats::Stall::kNone;
  raft::LogIndex quiescent_at_;  // the end of the log
  raft::LogIndex last_index_;    // at the previous tick
  int idle_ticks_ = 0;
  raft::Term followed_term_;
  int skipped_ticks_ = 0;  // a follower passes these to Raft when its leader's heartbeat is missing
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_QUIESCENCE_H_
