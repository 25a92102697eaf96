// The decisions of a shard's leader, as pure functions.
#ifndef TROUPE_KVSTORE_REPLICA_POLICIES_H_
#define TROUPE_KVSTORE_REPLICA_POLICIES_H_

#include <cstddef>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/raft/types.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::replica {

// A member of the Raft group, as its leader sees it.
struct MemberStatus {
  raft::ReplicaId id;
  bool voter = true;  // otherwise a learner
  bool responsive = true;
  bool caught_up = true;  // it is in sync (leadership/peer_tracker.h)
  bool fit = true;        // its node should lead shards (Beats::DiskNews::fit)
  bool lags = false;      // it lacks more than a few entries, however recent
  bool needs_snapshot = false;
  bool waits_for_space = false;  // its node has reported that the snapshot does not fit
};

struct GroupStatus {
  raft::ReplicaId leader;
  std::vector<MemberStatus> members;  // includes the leader
  // False while the leader is too new to tell an unresponsive member from one that has not replied yet.
  bool liveness_known = true;
};

// Where the shard should be. This is a view, valid for one call.
struct DesiredPlacement {
  std::span<const raft::ReplicaId> voters;  // empty if unknown
  raft::ReplicaId leader;
  std::span<const raft::ReplicaId> drained;
  raft::ReplicaId standby = {};  // a learner that is never promoted, or kNobody

  bool Wants(raft::ReplicaId id) const;
  bool IsDrained(raft::ReplicaId id) const;
};

struct MembershipStep {
  enum class Kind { kWait, kAddLearner, kPromote, kRemove, kTransferLeadership };
  Kind kind = Kind::kWait;
  raft::ReplicaId replica;

  bool operator==(const MembershipStep&) const = default;
};
// The next step towards the desired voters: add learners, let them catch up, promote them, transfer leadership, remove
// the old voters, add the standby. No step leaves the group without a caught-up quorum.
MembershipStep NextMembershipStep(const GroupStatus& group, const DesiredPlacement& desired);

enum class TransferReason {
  kStopping,  // the node is shutting down, so any caught-up voter will do
  kUnfit,     // the node's disk or network is in trouble
  kDrained,
  kLeaving,  // the leader is not among the desired voters
};
// The best voter to take over, or kNobody if the leader should stay.
raft::ReplicaId ChooseSuccessor(const GroupStatus& group, const DesiredPlacement& desired, TransferReason reason);

// Whether the request only renews leases, native ones or those of a keyspace. Such a write is urgent, needs no disk
// space, and is accepted while data files are lost. If it is refused or held back anyway, leases get that time back.
bool RenewsLeases(const WriteKeys& request);

// Counts of a shard's voters by free disk space.
struct VoterSpace {
  size_t voters = 0;
  size_t with_space = 0;    // above the reserve
  size_t with_reserve = 0;  // above it or within it
  size_t with_lost_files = 0;
  bool leader_lost_files = false;
  // Those of `with_space` that are down or behind while another is full. A write would commit with the full one
  // instead.
  size_t behind = 0;
};
// Rejects a write that a quorum has no space for. Deletes may use the reserve, and so may the cluster map, or a full
// cluster could not be expanded.
absl::Status CheckDiskSpace(ShardId shard, const WriteKeys& request, const VoterSpace& space);

struct FollowerPosition {
  bool responsive = true;
  bool needs_snapshot = false;
  raft::LogIndex match;
};
// The last index that may be dropped from a log that begins after `start`. Entries that responsive followers need are
// kept, except those up to `over_budget`.
raft::LogIndex TruncationPoint(raft::LogIndex start, raft::LogIndex flushed,
                               const std::vector<FollowerPosition>& followers, raft::LogIndex over_budget);

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_POLICIES_H_
