// Makes the leader of a split's child log the steps of its cleanup (commands/inheritance_cleanup.h).
//
// It begins at once, because the child may split again within seconds. It logs at most one step for each tick, and only
// after the previous one was applied, so clients' writes get their turns in between.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_INHERITANCE_CLEANER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_INHERITANCE_CLEANER_H_

#include "actor/base/time.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"

namespace troupe::replica {

class InheritanceCleaner {
 public:
  explicit InheritanceCleaner(const ReplicaHost& host) : host_(host) {}

  // For the leader. Returns whether it has proposed a step.
  bool Tick(raft::Raft& raft, const AppliedPoint& applied, Instant now);

 private:
  const ReplicaHost& host_;
  raft::Proposed last_step_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_INHERITANCE_CLEANER_H_
