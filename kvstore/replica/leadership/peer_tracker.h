// What a replica knows about the other members, from their messages and from their nodes' heartbeats (beats.h).
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_PEER_TRACKER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_PEER_TRACKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/policies.h"

namespace troupe::replica {

// The one judgement of a follower, which `status`, moves, splits, the pacer and the choice of a successor all read.
// The best comes first.
enum class FollowerSync : uint8_t {
  kUpToDate,       // it is in sync, and has every committed entry
  kInSync,         // the shard could commit with it at once: it lacks few entries or only new ones, and takes entries
  kBehind,         // it lacks more, or has stopped taking entries, as on a full or hung disk
  kNeedsSnapshot,  // the leader's log no longer reaches back to it, or it has asked for a snapshot by itself
  kSilent,
};

class PeerTracker {
 public:
  // A peer is responsive for this many ticks after a message.
  static constexpr uint64_t kResponsiveTicks = 12;

  PeerTracker(ShardId shard, const ReplicaHost& host) : shard_(shard), host_(host) {}

  void Tick(const raft::Raft& raft);
  uint64_t ticks() const { return ticks_; }
  void OnMessage(const raft::Message& message);
  // While the shard is quiescent, a peer's silence means nothing.
  void OnQuiesce() { quiescent_ = true; }
  void OnWake(const raft::Raft& raft);

  bool SentWithin(raft::ReplicaId peer, uint64_t ticks) const;
  // Whether the heartbeats of the peer's node stand in for its own messages.
  bool IsVouchedFor(raft::ReplicaId peer, Instant now) const;
  bool IsResponsive(raft::ReplicaId peer, Instant now) const;
  FollowerSync SyncOf(const raft::Raft& raft, raft::ReplicaId peer, Instant now) const;
  bool IsInSync(const raft::Raft& raft, raft::ReplicaId peer, Instant now) const {
    return SyncOf(raft, peer, now) <= FollowerSync::kInSync;
  }
  // Whether the member's node should lead shards.
  bool IsFit(const raft::Raft& raft, raft::ReplicaId member, Instant now) const;

  // Only a leader may call these. A member counts as caught up if it is at least as good as `required`.
  GroupStatus Group(const raft::Raft& raft, Instant now, FollowerSync required = FollowerSync::kInSync) const;
  VoterSpace Space(const raft::Raft& raft, Instant now) const;
  std::vector<FollowerPosition> Positions(const raft::Raft& raft, Instant now) const;
  std::vector<CopyState> Report(const raft::Raft& raft, Instant now) const;

 private:
  struct Peer {
    std::optional<uint64_t> last_message;  // a tick
    bool refuses_entries = false;          // as its last message said
    // Only a leader keeps these two.
    raft::LogIndex match;  // at the last tick
    int stuck_ticks = 0;   // how long it has lacked committed entries without taking any
  };

  bool KeepsUp(const raft::Raft& raft, raft::ReplicaId id, raft::LogIndex match) const;
  Beats::DiskNews NodeNews(const raft::Raft& raft, raft::ReplicaId member, Instant now) const;

  const ShardId shard_;
  const ReplicaHost& host_;
  uint64_t ticks_ = 0;
  bool quiescent_ = false;
  std::vector<raft::LogIndex> recent_ends_;  // a leader's last index at each of the latest ticks, the oldest first
  std::map<raft::ReplicaId, Peer> peers_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_PEER_TRACKER_H_
