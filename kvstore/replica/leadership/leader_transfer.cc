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
  if (!fit || hangs) TransferTo(raft, Successor(raft, desired, TransferReason::kUnfit, now));
}

void LeaderTransfer::LeaveIfAsked(raft::Raft& raft, const DesiredPlacement& desired, Instant now) {
  if (raft.role() != raft::Role::kLeader) return;
  if (stopping_) {
    // Raft refuses a transfer to kNobody.
    (void)raft.TransferLeadership(Successor(raft, desired, TransferReason::kStopping, now));
  } else if (desired.IsDrained(raft.options().id)) {
    TransferTo(raft, Successor(raft, desired, TransferReason::kDrained, now));
  }
}

void LeaderTransfer::TransferTo(raft::Raft& raft, raft::ReplicaId successor) {
  if (successor == raft::kNobody) return;
  // An attempt in this term has failed or is still running. The successor's disk may hang, and then it lacks entries.
  if (attempt_term_ == raft.term() &&
      (peers_.ticks() - attempt_tick_ < kTransferRetryTicks || raft.progress().at(successor).match < raft.commit())) {
    return;
  }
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
  // A replica whose disk hangs looks caught up, but lacks the last entries.
  if (raft.progress().at(desired.leader).match < raft.commit()) return;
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

raft::ReplicaId LeaderTransfer::Successor(const raft::Raft& raft, const DesiredPlacement& desired,
                                          TransferReason reason, Instant now) const {
  GroupStatus group = peers_.Group(raft, now);
  // An attempt has failed in this term, perhaps because its successor has no space for the few entries that it lacks.
  // So the next successor must have every committed entry.
  if (attempt_term_ == raft.term()) {
    for (MemberStatus& member : group.members) {
      if (member.id != group.leader && raft.progress().at(member.id).match < raft.commit()) member.caught_up = false;
    }
  }
  return ChooseSuccessor(group, desired, reason);
}

}  // namespace troupe::replica
