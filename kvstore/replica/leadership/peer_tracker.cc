#include "kvstore/replica/leadership/peer_tracker.h"

#include <algorithm>
#include <utility>

namespace troupe::replica {
namespace {

// A replica that lacks no more entries and bytes than this usually catches up within a moment. The bytes count too,
// because a few large entries can be more than its disk has space for.
constexpr uint64_t kMaxEntriesBehind = 64;
constexpr size_t kMaxBytesBehind = 2 << 20;
// So does one that has all but the entries of these last ticks, which a long link keeps in flight.
constexpr size_t kMaxTicksBehind = 8;
// 2.5 s. A follower says so if it refuses entries, but one whose disk hangs does not know.
constexpr int kMaxStuckTicks = 50;
// A node vouches this long for a silent replica, whose replies may be queued behind a lot of data. After that, another
// leader may have a better connection.
constexpr uint64_t kVouchedTicks = 60;

bool LacksLittle(const raft::Raft& raft, raft::LogIndex match) {
  const raft::Log& log = raft.log();
  if (match + kMaxEntriesBehind < log.last_index() || match < log.start().index) return false;
  // Uncommitted bytes do not count. Under a load of large values, all followers lack those, and none could take over.
  size_t bytes = 0;
  for (raft::LogIndex index = match + 1; index <= raft.commit(); ++index) bytes += log.At(index)->bytes();
  return bytes <= kMaxBytesBehind;
}

}  // namespace

void PeerTracker::Tick(const raft::Raft& raft) {
  ++ticks_;
  if (raft.role() != raft::Role::kLeader) return recent_ends_.clear();
  if (recent_ends_.size() > kMaxTicksBehind) recent_ends_.erase(recent_ends_.begin());
  recent_ends_.push_back(raft.log().last_index());
  for (const auto& [id, progress] : raft.progress()) {
    Peer& peer = peers_[id];
    const bool stuck = std::exchange(peer.match, progress.match) == progress.match && progress.match < raft.commit();
    peer.stuck_ticks = stuck ? std::min(peer.stuck_ticks + 1, kMaxStuckTicks) : 0;
  }
}

void PeerTracker::OnMessage(const raft::Message& message) {
  Peer& peer = peers_[message.from];
  peer.last_message = ticks_;
  peer.refuses_entries = message.refuses_entries;
}

void PeerTracker::OnWake(const raft::Raft& raft) {
  quiescent_ = false;
  for (const auto& [peer, progress] : raft.progress()) peers_[peer].last_message = ticks_;
}

bool PeerTracker::SentWithin(raft::ReplicaId peer, uint64_t ticks) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.last_message.has_value() &&
         ticks_ - *found->second.last_message <= ticks;
}

bool PeerTracker::IsVouchedFor(raft::ReplicaId peer, Instant now) const {
  return host_.beats != nullptr && host_.beats->Heard(NodeOf(peer), now) &&
         (quiescent_ || SentWithin(peer, kVouchedTicks));
}

bool PeerTracker::IsResponsive(raft::ReplicaId peer, Instant now) const {
  return SentWithin(peer, kResponsiveTicks) || IsVouchedFor(peer, now);
}

bool PeerTracker::KeepsUp(const raft::Raft& raft, raft::ReplicaId id, raft::LogIndex match) const {
  // In a short log, even an empty replica lacks only a few entries.
  if (match == raft::LogIndex()) return false;
  if (const auto found = peers_.find(id); found != peers_.end()) {
    const Peer& peer = found->second;
    if (peer.refuses_entries && match < raft.commit()) return false;
    if (peer.stuck_ticks == kMaxStuckTicks && peer.match == match) return false;
  }
  return (!recent_ends_.empty() && match >= recent_ends_.front()) || LacksLittle(raft, match);
}

FollowerSync PeerTracker::SyncOf(const raft::Raft& raft, raft::ReplicaId peer, Instant now) const {
  const auto found = raft.progress().find(peer);
  if (found == raft.progress().end() || !IsResponsive(peer, now)) return FollowerSync::kSilent;
  const raft::Progress& progress = found->second;
  if (progress.state == raft::Progress::State::kSnapshot) return FollowerSync::kNeedsSnapshot;
  const bool keeps_up = KeepsUp(raft, peer, progress.match);
  const FollowerSync in_sync = progress.match < raft.commit() ? FollowerSync::kInSync : FollowerSync::kUpToDate;
  // A replica that repairs its state sends nothing, but its node vouches for it, and its log may be complete.
  if (keeps_up && !quiescent_ && SentWithin(peer, kResponsiveTicks)) return in_sync;
  // Raft does not know of a snapshot that the follower has asked for by itself, but the follower's node reports it.
  const auto space = host_.beats == nullptr ? nullptr : host_.beats->SpaceOf(NodeOf(peer), now);
  if (space != nullptr && space->HasTransferOf(shard_)) return FollowerSync::kNeedsSnapshot;
  return keeps_up ? in_sync : FollowerSync::kBehind;
}

Beats::DiskNews PeerTracker::NodeNews(const raft::Raft& raft, raft::ReplicaId member, Instant now) const {
  if (host_.beats == nullptr) return {};
  return member == raft.options().id ? host_.beats->own_disk() : host_.beats->DiskOf(NodeOf(member), now);
}

bool PeerTracker::IsFit(const raft::Raft& raft, raft::ReplicaId member, Instant now) const {
  return NodeNews(raft, member, now).fit();
}

GroupStatus PeerTracker::Group(const raft::Raft& raft, Instant now, FollowerSync required) const {
  GroupStatus group{.leader = raft.options().id};
  const auto add = [&](raft::ReplicaId id, bool voter) {
    const bool self = id == group.leader;
    const auto progress = raft.progress().find(id);
    const bool lags =
        progress != raft.progress().end() && progress->second.match + kMaxEntriesBehind < raft.log().last_index();
    const FollowerSync sync = self ? FollowerSync::kUpToDate : SyncOf(raft, id, now);
    const bool needs_snapshot = sync == FollowerSync::kNeedsSnapshot;
    const auto space = needs_snapshot && host_.beats != nullptr ? host_.beats->SpaceOf(NodeOf(id), now) : nullptr;
    group.members.push_back({.id = id,
                             .voter = voter,
                             .responsive = sync != FollowerSync::kSilent,
                             .caught_up = sync <= required,
                             .fit = IsFit(raft, id, now),
                             .lags = lags,
                             .needs_snapshot = needs_snapshot,
                             .waits_for_space = space != nullptr && space->WaitingTransferOf(shard_) != nullptr});
  };
  const raft::Configuration& members = raft.configuration();
  group.members.reserve(members.voters.size() + members.learners.size());
  for (const raft::ReplicaId id : members.voters) add(id, /*voter=*/true);
  for (const raft::ReplicaId id : members.learners) add(id, /*voter=*/false);
  return group;
}

VoterSpace PeerTracker::Space(const raft::Raft& raft, Instant now) const {
  VoterSpace space;
  for (const raft::ReplicaId voter : raft.configuration().voters) {
    const DiskRoom room = NodeNews(raft, voter, now).room;
    ++space.voters;
    if (room == DiskRoom::kEnough) ++space.with_space;
    if (room < DiskRoom::kNone) ++space.with_reserve;
    if (room == DiskRoom::kLost) ++space.with_lost_files;
    if (room == DiskRoom::kLost && voter == raft.options().id) space.leader_lost_files = true;
  }
  // A new leader does not know its followers yet.
  if (space.with_space == space.voters || recent_ends_.size() <= kMaxTicksBehind) return space;
  // This is stricter than being in sync, because a burst of writes can use up a reserve within a second.
  const raft::LogIndex overdue = std::min(recent_ends_.front(), raft.commit());
  for (const auto& [id, progress] : raft.progress()) {
    space.behind += progress.match < overdue && raft.configuration().IsVoter(id) &&
                    NodeNews(raft, id, now).room == DiskRoom::kEnough;
  }
  return space;
}

std::vector<FollowerPosition> PeerTracker::Positions(const raft::Raft& raft, Instant now) const {
  std::vector<FollowerPosition> followers;
  followers.reserve(raft.progress().size());
  for (const auto& [peer, progress] : raft.progress()) {
    const FollowerSync sync = SyncOf(raft, peer, now);
    followers.push_back({sync != FollowerSync::kSilent, sync == FollowerSync::kNeedsSnapshot, progress.match});
  }
  return followers;
}

std::vector<CopyState> PeerTracker::Report(const raft::Raft& raft, Instant now) const {
  // Until a membership change is committed, some replicas do not know who may elect them.
  const bool stable = !raft.ChangePending();
  std::vector<CopyState> replicas = {
      {.node = NodeOf(raft.options().id), .voter = true, .in_sync = true, .ready = stable}};
  for (const auto& [peer, progress] : raft.progress()) {
    const FollowerSync sync = SyncOf(raft, peer, now);
    const bool in_sync = sync <= FollowerSync::kInSync;
    replicas.push_back({.node = NodeOf(peer),
                        .voter = raft.configuration().IsVoter(peer),
                        .in_sync = in_sync,
                        .needs_snapshot = sync == FollowerSync::kNeedsSnapshot,
                        .ready = stable && in_sync,
                        .entries_behind = raft.log().last_index() - progress.match});
  }
  return replicas;
}

}  // namespace troupe::replica
