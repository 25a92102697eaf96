// Moves a shard's members to its target, one Raft membership change at a time.
//
// The leader first commits the target from the cluster map to the shard's log, and acts only on the applied target.
// The log ignores lower epochs, so a leader with an old map cannot undo a move. A shard that has never had a target
// with an epoch follows the map directly.
//
// There is no joint consensus. A live source is removed after its successor votes. A dead one goes first, since a
// second dead voter among four would stop the shard.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_MEMBERSHIP_CHANGER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_MEMBERSHIP_CHANGER_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/policies.h"

namespace troupe::replica {

class MembershipChanger {
 public:
  MembershipChanger(const PeerTracker& peers, const ShardClock& clock) : peers_(peers), clock_(clock) {}

  void SetWanted(WantedCopies wanted) { wanted_ = std::move(wanted); }
  const WantedCopies& wanted() const { return wanted_; }
  // Combines the map with the applied target; the higher epoch decides the voters.
  DesiredPlacement Desired(const AppliedPoint& applied) const;

  // Proposes the next step, if this replica leads. Call it after every event: each step follows from the log alone, so
  // any leader can continue a move. Returns the voter that should take over for the move to go on, or kNobody.
  raft::ReplicaId Advance(raft::Raft& raft, const AppliedPoint& applied, Instant now);

  // Whether a leader has nothing to propose.
  bool IsIdle(const raft::Raft& raft, const AppliedPoint& applied) const;
  // ShardState::settled_epoch.
  static uint64_t SettledEpoch(const raft::Raft& raft, const AppliedPoint& applied);

 private:
  struct Probe {
    uint64_t tick = 0;
    raft::LogIndex index;
    uint64_t valid_ticks = 0;
  };

  bool HasNewerTarget(const AppliedPoint& applied) const;
  bool LearnersPassedProbe(raft::Raft& raft);

  const PeerTracker& peers_;
  const ShardClock& clock_;
  WantedCopies wanted_;
  raft::Term led_term_;
  uint64_t led_since_ = 0;  // a tick
  raft::Proposed target_entry_;
  std::optional<Probe> probe_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_MEMBERSHIP_CHANGER_H_
