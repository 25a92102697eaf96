#include "kvstore/replica/leadership/quiescence.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace troupe::replica {
namespace {

constexpr int kIdleTicksUntilQuiescent = 20;
// The ticks that a follower has skipped by the time it misses a node heartbeat.
constexpr int kTicksUntilHeartbeatIsMissed = 9;

}  // namespace

void Quiescence::Tick(raft::Raft& raft, bool idle, uint64_t next_expiry, Instant now) {
  if (host_.beats == nullptr) return raft.Tick();
  const raft::LogIndex last = raft.log().last_index();
  idle = idle && raft.commit() == last && raft.durable() == last;
  // A write may begin and end between two ticks. The followers still have to learn that it is committed.
  if (std::exchange(last_index_, last) != last) idle_ticks_ = 0;
  const bool leader = raft.role() == raft::Role::kLeader;
  if (!(leader ? TickLeader(raft, idle, next_expiry, now) : TickFollower(raft, idle, now))) return Wake(raft);
  quiescent_ = true;
  quiescent_at_ = last;
  peers_.OnQuiesce();
}

bool Quiescence::FollowersHaveAll(const raft::Raft& raft, Instant now) const {
  return std::ranges::all_of(raft.progress(), [&](const auto& peer) {
    return peer.second.match == raft.log().last_index() && host_.beats->Heard(NodeOf(peer.first), now);
  });
}

bool Quiescence::TickLeader(raft::Raft& raft, bool idle, uint64_t next_expiry, Instant now) {
  skipped_ticks_ = 0;  // the next leader's first heartbeat may take a moment
  idle_ticks_ = idle && FollowersHaveAll(raft, now) ? idle_ticks_ + 1 : 0;
  // A follower that has replied to a recent heartbeat knows the commit index.
  const auto replied = [this](const auto& peer) {
    return peers_.SentWithin(peer.first, PeerTracker::kResponsiveTicks);
  };
  const bool quiesces =
      idle_ticks_ > kIdleTicksUntilQuiescent && (quiescent_ || std::ranges::all_of(raft.progress(), replied));
  Beats::Row row{.term = raft.term(), .stall = stall_};
  if (quiesces) row.rests_at = raft.log().last_index();
  host_.beats->Lead(shard_, row, now);
  if (!quiesces) {
    for (const auto& [peer, progress] : raft.progress()) {
      if (peers_.IsVouchedFor(peer, now)) raft.Heard(peer);
    }
    raft.Tick();
    return false;
  }
  const uint64_t until_expiry = next_expiry - std::min(host_.shard_clock->Now(now), next_expiry);
  host_.beats->BeginRest(shard_, now, next_expiry == 0 ? Instant::Never() : now + absl::Milliseconds(until_expiry));
  // All peers' nodes were heard recently. If none of them claims to lead, this state is current.
  const bool unchallenged = std::ranges::none_of(raft.progress(), [&](const auto& peer) {
    return host_.beats->RowOf(NodeOf(peer.first), shard_, now).has_value();
  });
  if (unchallenged && !host_.clock->HasJustWoken(now)) freshness_.Learn(now + -Beats::kFresh, raft.commit());
  return true;
}

bool Quiescence::TickFollower(raft::Raft& raft, bool idle, Instant now) {
  idle_ticks_ = 0;
  host_.beats->LeadNoMore(shard_);
  // Ticks skipped under the previous leader must not time out the next one before its first node heartbeat.
  if (std::exchange(followed_term_, raft.term()) != raft.term()) skipped_ticks_ = 0;
  const uint32_t leader = NodeOf(raft.leader());
  std::optional<Beats::Row> row;
  if (raft.leader() != raft::kNobody) row = host_.beats->RowOf(leader, shard_, now);
  if (!row.has_value() || row->term != raft.term()) {
    for (; skipped_ticks_ > 0; --skipped_ticks_) raft.Tick();
    raft.Tick();
    return false;
  }
  skipped_ticks_ = kTicksUntilHeartbeatIsMissed;
  if (!row->rests_at.has_value()) return false;
  const bool has_all = row->rests_at == raft.log().last_index() && raft.commit() == row->rests_at;
  if (has_all && idle) return host_.beats->BeginRest(shard_, leader, *row, now);
  // Local work is no reason to wake the leader.
  if (has_all) return false;
  // The heartbeat is older than the last message, or the leader is wrong. Then this replica campaigns, which wakes it.
  raft.Tick();
  return false;
}

void Quiescence::Resume(const raft::Raft& raft) {
  quiescent_ = false;
  idle_ticks_ = 0;
  peers_.OnWake(raft);
  // Nothing was committed while the shard was quiescent.
  freshness_.Learn(host_.beats->EndRest(shard_), quiescent_at_);
}

void Quiescence::Withdraw() {
  if (host_.beats == nullptr) return;
  host_.beats->EndRest(shard_);
  host_.beats->LeadNoMore(shard_);
}

}  // namespace troupe::replica
