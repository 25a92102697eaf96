// How a replica counts time: which ticks its core hears of, and when its shard rests (beats.h).
#include <algorithm>

#include "kvstore/replica/beats.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

constexpr int kTicksUntilRest = 20;
// The ticks that a follower has left out by the time that it misses a beat.
constexpr int kTicksInDoubt = 9;
constexpr uint64_t kTicksHeard = 12;
// For so long a node speaks for a replica that is silent itself: its answers may wait behind a lot of data. After that
// another leader may reach the followers better.
constexpr uint64_t kTicksVouchedFor = 60;

}  // namespace

bool Replica::HasSpoken(raft::ReplicaId replica, uint64_t ticks) const {
  const auto heard = heard_.find(replica);
  return heard != heard_.end() && ticks_ - heard->second <= ticks;
}

bool Replica::IsVouchedFor(raft::ReplicaId replica, Instant now) const {
  return host_.beats != nullptr && host_.beats->Heard(NodeOf(replica), now) &&
         (resting_ || HasSpoken(replica, kTicksVouchedFor));
}

bool Replica::IsHeard(raft::ReplicaId replica, Instant now) const {
  return HasSpoken(replica, kTicksHeard) || IsVouchedFor(replica, now);
}

bool Replica::IsQuiet(Instant now) const {
  const raft::LogIndex last = raft_->log().last_index();
  if (raft_->commit() != last || raft_->durable() != last || applied_.point.index != last) return false;
  if (gives_up_lead_ || fetching_ || !views_.empty() || !writes_.empty() || !proposals_.empty()) return false;
  if (!reads_.empty() || !asked_.empty() || !confirmed_.empty() || scans_ > 0) return false;
  if (raft_->role() != raft::Role::kLeader) return true;
  // The leader has work to do until the copies are those of the map.
  const raft::Configuration& members = raft_->configuration();
  if (!wanted_.copies.empty() && !MatchesMap()) return false;
  if (wanted_.leader != raft_->options().id && members.IsVoter(wanted_.leader)) return false;
  return Planted(ReplicaMutant::kRestsBehind) ||
         std::all_of(raft_->progress().begin(), raft_->progress().end(), [&](const auto& each) {
           return each.second.match == last && host_.beats->Heard(NodeOf(each.first), now);
         });
}

void Replica::TickCore(Instant now) {
  if (host_.beats == nullptr) return raft_->Tick();
  const bool rests = raft_->role() == raft::Role::kLeader ? TickLeader(now) : TickFollower(now);
  if (!rests) return EndRest();
  resting_ = true;
}

bool Replica::TickLeader(Instant now) {
  ticks_in_doubt_ = 0;  // when another replica leads next, its first beat may take a moment
  quiet_ticks_ = IsQuiet(now) ? quiet_ticks_ + 1 : 0;
  // The followers have heard by now what is committed: each has answered a heartbeat of late.
  const bool rests = quiet_ticks_ > kTicksUntilRest &&
                     (resting_ || std::all_of(raft_->progress().begin(), raft_->progress().end(),
                                              [this](const auto& each) { return HasSpoken(each.first, kTicksHeard); }));
  Beats::Row row{.term = raft_->term()};
  if (rests) row.rests_at = raft_->log().last_index();
  host_.beats->Lead(shard_, row, now);
  if (rests) {
    const uint64_t clock = host_.shard_clock->Now(now);
    const Instant next_end =
        next_expiry_ == 0 ? Instant::Never() : now + absl::Milliseconds(next_expiry_ - std::min(clock, next_expiry_));
    host_.beats->BeginRest(shard_, now, next_end);
    // Nobody is asked while the shard rests. But the nodes of all others were heard of late, and none said that it
    // leads.
    const bool is_followed = std::none_of(raft_->progress().begin(), raft_->progress().end(), [&](const auto& each) {
      return host_.beats->RowOf(NodeOf(each.first), shard_, now).has_value();
    });
    if (is_followed && !host_.clock->HasJustWoken(now)) {
      age_.Learn(now + -Beats::kFresh, raft_->commit(), applied_.point.index);
    }
    return true;
  }
  for (const auto& [replica, progress] : raft_->progress()) {
    if (IsVouchedFor(replica, now)) raft_->Heard(replica);
  }
  raft_->Tick();
  return false;
}

bool Replica::TickFollower(Instant now) {
  quiet_ticks_ = 0;
  host_.beats->LeadNoMore(shard_);
  const uint32_t leader = NodeOf(raft_->leader());
  std::optional<Beats::Row> row;
  if (raft_->leader() != raft::kNobody) row = host_.beats->RowOf(leader, shard_, now);
  if (!row.has_value() || row->term != raft_->term()) {
    for (; ticks_in_doubt_ > 0; --ticks_in_doubt_) raft_->Tick();
    raft_->Tick();
    return false;
  }
  ticks_in_doubt_ = kTicksInDoubt;
  if (!row->rests_at.has_value()) return false;
  const bool has_all = row->rests_at == raft_->log().last_index() && raft_->commit() == row->rests_at;
  if ((has_all && IsQuiet(now)) || Planted(ReplicaMutant::kRestsBehind)) {
    return host_.beats->BeginRest(shard_, leader, *row, now);
  }
  // This replica still has something to do for callers or for its disk. The leader need not be silent for that.
  if (has_all) return false;
  // The beat is older than the last message, or the leader is wrong. Then this replica campaigns, which wakes it.
  raft_->Tick();
  return false;
}

void Replica::EndRest() {
  if (!resting_) return;
  resting_ = false;
  quiet_ticks_ = 0;
  // The silence of the others meant nothing.
  for (const auto& [replica, progress] : raft_->progress()) heard_[replica] = ticks_;
  // Nothing was committed while the shard rested.
  age_.Learn(host_.beats->EndRest(shard_), applied_.point.index, applied_.point.index);
}

}  // namespace troupe
