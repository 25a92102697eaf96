// Makes the history of watches give way on a disk that is filling up. A node's heartbeats name the shards whose history
// it cannot afford (space_account.h), and each of their leaders then logs a trim. A leader also does so when the
// history makes a snapshot too large for a follower.
//
// The changes of the last second stay, so that watchers who keep up notice nothing. Others get kOutOfRange, as they do
// beyond the usual retention.
//
// The change notes of backups give way likewise, and also when no backup has fetched them and they have grown large.
// If that drops notes which no restore point has, the next backup copies the shard in full.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_HISTORY_TRIMMER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_HISTORY_TRIMMER_H_

#include <cstdint>

#include "actor/base/time.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/leadership/peer_tracker.h"

namespace troupe::replica {

class HistoryTrimmer {
 public:
  static constexpr Duration kInterval = absl::Seconds(1);

  HistoryTrimmer(ShardId shard, const ReplicaHost& host, const PeerTracker& peers)
      : shard_(shard), host_(host), peers_(peers) {}

  // For the leader. Returns whether it has proposed a trim.
  bool Tick(raft::Raft& raft, const AppliedPoint& applied, Instant now);

 private:
  bool NotesMustGiveWay(const raft::Raft& raft, const ChangeTracking& tracking, Instant now) const;
  StateSize OwnSize() const;
  bool IsWanted(const raft::Raft& raft, Instant now) const;

  const ShardId shard_;
  const ReplicaHost& host_;
  const PeerTracker& peers_;
  Instant next_check_;
  uint64_t position_ = 0;  // the history's last one at the previous check
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_HISTORY_TRIMMER_H_
