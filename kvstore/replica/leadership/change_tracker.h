// Logs the steps of a backup on the shard's leader, and answers each when it is applied (commands/change_notes.h).
//
// The steps bypass the queue of writes, so that a backup also works on a full disk.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_CHANGE_TRACKER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_CHANGE_TRACKER_H_

#include <cstdint>
#include <deque>

#include "actor/message/future.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/storage/copy.h"

namespace troupe::replica {

class ChangeTracker {
 public:
  explicit ChangeTracker(ShardId shard) : shard_(shard) {}

  // For the leader. Returns whether it has proposed an entry.
  bool Add(const TrackChanges& track, Reply<uint64_t> reply, raft::Raft& raft, const AppliedPoint& applied,
           uint64_t clock);
  // Must be called after entries were applied, or the leadership has changed. `led` is 0 if the replica does not lead.
  void Update(raft::Term led, const AppliedPoint& applied);

 private:
  struct Waiter {
    raft::Term term;
    raft::LogIndex index;
    Reply<uint64_t> reply;
  };

  const ShardId shard_;
  std::deque<Waiter> waiters_;  // in log order
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_CHANGE_TRACKER_H_
