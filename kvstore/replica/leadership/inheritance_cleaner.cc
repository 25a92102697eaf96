#include "kvstore/replica/leadership/inheritance_cleaner.h"

#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/inheritance_cleanup.h"

namespace troupe::replica {

bool InheritanceCleaner::Tick(raft::Raft& raft, const AppliedPoint& applied, Instant now) {
  if (!NeedsCleanup(applied)) return false;
  if (last_step_.term == raft.term() && applied.point.index < last_step_.index) return false;
  const raft::Proposed proposed = raft.Propose(EncodeCleanInheritance(host_.shard_clock->Now(now)));
  if (proposed.refusal != raft::Refusal::kNone) return false;
  last_step_ = proposed;
  return true;
}

}  // namespace troupe::replica
