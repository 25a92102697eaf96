#include "kvstore/replica/leadership/progress_monitor.h"

#include <utility>

namespace troupe::replica {

// Only progress resets the count, so a leader that is deposed and elected again is still found.
bool ProgressMonitor::Watermark::IsStuck(raft::LogIndex current, raft::LogIndex goal, bool leads) {
  if (std::exchange(index, current) != current || current >= goal) {
    stuck_ticks = 0;
  } else if (leads && stuck_ticks < kStallTicks) {
    ++stuck_ticks;
  }
  return leads && stuck_ticks == kStallTicks;
}

Beats::Stall ProgressMonitor::Tick(const raft::Raft& raft, raft::LogIndex applied) {
  const bool leads = raft.role() == raft::Role::kLeader;
  const bool cannot_commit = commit_.IsStuck(raft.commit(), raft.log().last_index(), leads);
  if (applied_.IsStuck(applied, raft.commit(), leads)) return Beats::Stall::kApply;
  return cannot_commit ? Beats::Stall::kCommit : Beats::Stall::kNone;
}

}  // namespace troupe::replica
