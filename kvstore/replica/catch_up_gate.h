// Keeps a follower from filling its disk. It has its node's SpaceAccount admit each append, and drops the others, which
// Raft takes for a loss. The map group is exempt: it is small, and a full cluster needs it to add nodes.
//
// A pause lets compaction free the rows that the entries have overwritten. If that is not enough, the log is no way
// forward: the deletes that would free space are behind the writes that do not fit. The follower then takes a snapshot
// instead, for which it may first drop its outdated state (Replica::DropOutdatedState).
#ifndef TROUPE_KVSTORE_REPLICA_CATCH_UP_GATE_H_
#define TROUPE_KVSTORE_REPLICA_CATCH_UP_GATE_H_

#include <optional>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"

namespace troupe::replica {

class CatchUpGate {
 public:
  // How long the follower waits for compaction before it turns to a snapshot.
  static constexpr Duration kMaxPause = absl::Seconds(10);
  // The same while its history is too large. No compaction frees that, and the trim is among the entries that wait.
  static constexpr Duration kMaxPauseWithExcessHistory = absl::Seconds(3);

  CatchUpGate(ShardId shard, const ReplicaHost& host) : shard_(shard), host_(host) {}

  // Takes every message from another replica. Returns false if the message must be dropped.
  bool Admits(const raft::Raft& raft, const raft::Message& message, Instant now);
  // Tells the leader, in these messages to it, if this replica takes no entries at present.
  void AnnounceRefusal(std::vector<raft::Message>& outgoing) const;
  // If this heartbeat should start a snapshot transfer, returns the offer that its leader would have made.
  std::optional<raft::Message> OfferFor(const raft::Raft& raft, const raft::Message& heartbeat, Instant now) const;

  // Whether a quorum of other replicas has committed entries beyond this replica's log.
  bool IsOutdated(const raft::Raft& raft) const { return committed_ > raft.log().last_index(); }
  // Whether the shard has a quorum with free disk space without this replica.
  bool OthersAcceptWrites(const raft::Raft& raft, Instant now) const;
  // Whether this replica is a voter, and its leader reports that it cannot commit. That shows a missing quorum even if
  // all nodes look healthy, as when another replica is behind too, or a move has added a fourth voter.
  bool IsAwaitedByLeader(const raft::Raft& raft, Instant now) const;
  // From then until OnInstalled, the replica has only its log, term and vote. It appends nothing.
  void OnStateDropped() { state_dropped_ = true; }
  bool state_dropped() const { return state_dropped_; }
  void OnInstalled();

 private:
  Admission AdmitEntries(const raft::Raft& raft, const raft::Message& append, Instant now) const;
  bool MayUseReserve(const raft::Raft& raft, Instant now) const;
  Duration MaxPause() const;

  const ShardId shard_;
  const ReplicaHost& host_;
  raft::LogIndex committed_;  // the highest that any leader has reported
  std::optional<Instant> paused_since_;
  bool state_dropped_ = false;
  bool refuses_entries_ = false;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_CATCH_UP_GATE_H_
