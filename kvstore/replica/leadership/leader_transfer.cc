#include "kvstore/replica/leadership/leader_transfer.h"

#include <glog/logging.h>

#include <utility>

namespace troupe::replica {
namespace {

constexpr int kDiskHangTicks = 10;
// The preferred leader must be ready for 5 s. Shards add an offset, so that they do not all change leaders at once.
constexpr int kPreferredReadyTicks = 100;
constexpr uint64_t kTransferRetryTicks = 20;

}  // namespace

void LeaderTransfer::Tick(raft::Raft& raft, const DesiredPlacement& desired, Instant now) {
  const bool hangs = DiskHangs(raft);
  if (raft.role() != raft::Role::kLeader) {
    preferred_ready_ticks_ = 0;
    return;
  }
  LeaveIfAsked(raft, desired, now);
  if (stopping_) return;
  const bool fit = peers_.IsFit(raft, raft.options().id, now);
  if (fit) TickPreferred(raft, desired, now);
  if (!fit || hangs) TransferTo(raft, Successor(raft, desired, TransferReason::kUnfit, now), now);
}

void LeaderTransfer::LeaveIfAsked(raft::Raft& raft, const DesiredPlacement& desired, Instant now) {
  if (raft.role() != raft::Role::kLeader) return;
  if (stopping_) {
    // Raft refuses a transfer to kNobody.
    (void)raft.TransferLeadership(Successor(raft, desired, TransferReason::kStopping, now));
  } else if (desired.IsDrained(raft.options().id)) {
    TransferTo(raft, Successor(raft, desired, TransferReason::kDrained, now), now);
  }
}

void LeaderTransfer::TransferTo(raft::Raft& raft, raft::ReplicaId successor, Instant now) {
  if (successor == raft::kNobody || peers_.SyncOf(raft, successor, now) > RequiredOfSuccessor(raft)) return;
  // An attempt in this term has failed or is still running.
  if (attempt_term_ == raft.term() && peers_.ticks() - attempt_tick_ < kTransferRetryTicks) return;
  if (raft.TransferLeadership(successor) != raft::Refusal::kNone) return;
  attempt_term_ = raft.term();
  attempt_tick_ = peers_.ticks();
}

bool LeaderTransfer::IsPlanned(const raft::Raft& raft, const DesiredPlacement& desired, Instant now) const {
  return PrefersAnother(raft, desired, now) ||
         (desired.IsDrained(raft.options().id) &&
          Successor(raft, desired, TransferReason::kDrained, now) != raft::kNobody);
}

bool LeaderTransfer::PrefersAnother(const raft::Raft& raft, const DesiredPlacement& desired, Instant now) const {
  const raft::ReplicaId preferred = desired.leader;
  return preferred != raft.options().id && raft.configuration().IsVoter(preferred) && desired.Wants(preferred) &&
         !desired.IsDrained(preferred) && peers_.IsFit(raft, preferred, now);
}

void LeaderTransfer::TickPreferred(raft::Raft& raft, const DesiredPlacement& desired, Instant now) {
  const bool ready = PrefersAnother(raft, desired, now) && peers_.IsInSync(raft, desired.leader, now);
  preferred_ready_ticks_ = ready ? preferred_ready_ticks_ + 1 : 0;
  if (preferred_ready_ticks_ < kPreferredReadyTicks + shard_ % 64) return;
  // A replica whose disk hangs still counts as in sync for a moment, but lacks the last entries.
  if (peers_.SyncOf(raft, desired.leader, now) != FollowerSync::kUpToDate) return;
  preferred_ready_ticks_ = 0;
  (void)raft.TransferLeadership(desired.leader);
}

// The followers commit without the leader's disk, and heartbeats need none, so no election starts. But the leader can
// apply nothing.
bool LeaderTransfer::DiskHangs(const raft::Raft& raft) {
  const bool behind = raft.role() == raft::Role::kLeader && raft.commit() > raft.durable();
  // Under load a working disk may be behind at every tick, so only a lack of progress counts.
  const bool stuck = behind && std::exchange(last_durable_, raft.durable()) == raft.durable();
  disk_stuck_ticks_ = stuck ? disk_stuck_ticks_ + 1 : 0;
  LOG_IF(WARNING, disk_stuck_ticks_ == kDiskHangTicks)
      << ShardName(shard_) << " tries to hand over its leadership, because a write to this node's log hangs";
  return disk_stuck_ticks_ >= kDiskHangTicks;
}

// If an attempt has failed in this term, its successor may have had a hung disk, or no space for the few entries that
// it lacked.
FollowerSync LeaderTransfer::RequiredOfSuccessor(const raft::Raft& raft) const {
  return attempt_term_ == raft.term() ? FollowerSync::kUpToDate : FollowerSync::kInSync;
}

raft::ReplicaId LeaderTransfer::Successor(const raft::Raft& raft, const DesiredPlacement& desired,
                                          TransferReason reason, Instant now) const {
  return ChooseSuccessor(peers_.Group(raft, now, RequiredOfSuccessor(raft)), desired, reason);
}

}  // namespace troupe::replica
