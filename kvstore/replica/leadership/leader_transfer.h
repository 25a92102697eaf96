// Decides when a leader hands over: when its node stops, is unfit or is drained, when its disk hangs, and when the
// preferred leader has been ready for a while. ChooseSuccessor (policies.h) decides to whom.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADER_TRANSFER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADER_TRANSFER_H_

#include <cstdint>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/policies.h"

namespace troupe::replica {

class LeaderTransfer {
 public:
  LeaderTransfer(ShardId shard, const PeerTracker& peers) : shard_(shard), peers_(peers) {}

  void Tick(raft::Raft& raft, const DesiredPlacement& desired, Instant now);
  // The part of Tick that should not wait for one: hands over if the node is stopping or drained.
  void LeaveIfAsked(raft::Raft& raft, const DesiredPlacement& desired, Instant now);
  // Hands over at once, unless `successor` is kNobody. A transfer blocks writes, so retries are spaced out.
  void TransferTo(raft::Raft& raft, raft::ReplicaId successor, Instant now);

  void SetStopping() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  // Whether a leader is waiting to hand over, and so must keep ticking.
  bool IsPlanned(const raft::Raft& raft, const DesiredPlacement& desired, Instant now) const;

 private:
  bool PrefersAnother(const raft::Raft& raft, const DesiredPlacement& desired, Instant now) const;
  void TickPreferred(raft::Raft& raft, const DesiredPlacement& desired, Instant now);
  bool DiskHangs(const raft::Raft& raft);
  FollowerSync RequiredOfSuccessor(const raft::Raft& raft) const;
  raft::ReplicaId Successor(const raft::Raft& raft, const DesiredPlacement& desired, TransferReason reason,
                            Instant now) const;

  const ShardId shard_;
  const PeerTracker& peers_;
  bool stopping_ = false;
  int preferred_ready_ticks_ = 0;
  int disk_stuck_ticks_ = 0;
  raft::LogIndex last_durable_;  // at the last tick at which the disk was behind
  raft::Term attempt_term_;      // these two describe the last TransferTo
  uint64_t attempt_tick_ = 0;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADER_TRANSFER_H_
