// Finds a leader that keeps its leadership but completes no writes: its entries do not reach a quorum's disks, or it
// cannot apply them. Raft does not notice either, because heartbeats need neither the log nor the state.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_PROGRESS_MONITOR_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_PROGRESS_MONITOR_H_

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/beats.h"

namespace troupe::replica {

class ProgressMonitor {
 public:
  // 3 s. Ticks are counted instead of time, so that a paused process does not seem to have stalled.
  static constexpr int kStallTicks = 60;

  // Call this at each tick, in any role.
  Beats::Stall Tick(const raft::Raft& raft, raft::LogIndex applied);

 private:
  // An index that should catch up with another.
  struct Watermark {
    raft::LogIndex index;
    int stuck_ticks = 0;

    bool IsStuck(raft::LogIndex current, raft::LogIndex goal, bool leads);
  };

  Watermark commit_;
  Watermark applied_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_PROGRESS_MONITOR_H_
