// How a shard's leader brings the members to the cluster's map, and what it tells of them.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

// A replica that lacks no more than this catches up within a moment.
constexpr uint64_t kCloseBehind = 64;
constexpr uint64_t kTicksOfTestEntry = 2;
constexpr int kTicksUntilDiskHangs = 10;
// How long the preferred leader must be ready before it takes over: 5 s. The shards take turns, so that they do not all
// change their leaders at once.
constexpr int kTicksUntilHandOver = 100;

}  // namespace

bool Replica::IsCloseBehind(raft::ReplicaId replica, Instant now) const {
  const auto found = raft_->progress().find(replica);
  if (found == raft_->progress().end() || !IsHeard(replica, now)) return false;
  const raft::Progress& progress = found->second;
  // In a short log, a copy that has nothing at all lacks only a few entries.
  return progress.match != raft::LogIndex() && progress.state != raft::Progress::State::kSnapshot &&
         progress.match + kCloseBehind >= raft_->log().last_index();
}

bool Replica::MatchesMap() const {
  const raft::Configuration& now = raft_->configuration();
  return now.learners.empty() && now.voters.size() == wanted_.copies.size() &&
         std::all_of(wanted_.copies.begin(), wanted_.copies.end(), [&](auto copy) { return now.IsVoter(copy); });
}

// Called after every event, so a change goes on where it stopped, whoever leads then.
void Replica::BringToMap(Instant time) {
  if (raft_->role() != raft::Role::kLeader || wanted_.copies.empty() || MatchesMap()) return;
  const raft::Configuration& now = raft_->configuration();
  // A refusal says that another change is under way.
  const auto change = [this](raft::Change::Kind kind, raft::ReplicaId id) { (void)raft_->ProposeChange({kind, id}); };
  for (raft::ReplicaId copy : wanted_.copies) {
    if (!now.IsVoter(copy) && !now.IsLearner(copy)) return change(raft::Change::Kind::kAddLearner, copy);
  }
  // These are on a disk that was lost.
  const auto is_unwanted = [this](raft::ReplicaId id) {
    return std::find(wanted_.copies.begin(), wanted_.copies.end(), id) == wanted_.copies.end();
  };
  for (raft::ReplicaId learner : now.learners) {
    if (is_unwanted(learner)) return change(raft::Change::Kind::kRemove, learner);
  }
  for (raft::ReplicaId voter : now.voters) {
    if (!is_unwanted(voter)) continue;
    // The old voter goes before the new one comes: with both, a majority would be three.
    const bool ready = std::all_of(now.learners.begin(), now.learners.end(),
                                   [&](raft::ReplicaId learner) { return IsCloseBehind(learner, time); });
    if (ready) change(raft::Change::Kind::kRemove, voter);
    return;
  }
  if (now.voters.size() > 1) return change(raft::Change::Kind::kAddVoter, now.learners.front());
  // With two voters the loss of either stops the shard until it is back. So the second voter comes only when the third
  // can follow at once: when all learners have got an entry that is hardly older than this moment.
  const auto have = [&](raft::LogIndex index) {
    return std::all_of(now.learners.begin(), now.learners.end(), [&](raft::ReplicaId learner) {
      const auto found = raft_->progress().find(learner);
      return found != raft_->progress().end() && found->second.match >= index;
    });
  };
  const bool fresh = ticks_ - test_entry_.first <= kTicksOfTestEntry;
  if (fresh && have(test_entry_.second)) {
    change(raft::Change::Kind::kAddVoter, now.learners.front());
  } else if (!fresh && have(raft_->commit() - std::min(raft_->commit().value(), kCloseBehind))) {
    const raft::Proposed proposed = raft_->Propose(EncodeCommand(/*clock=*/0, {}));
    if (proposed.refusal == raft::Refusal::kNone) test_entry_ = {ticks_, proposed.index};
  }
}

void Replica::PassToPreferredLeader(Instant now) {
  if (raft_->role() != raft::Role::kLeader || wanted_.leader == raft_->options().id ||
      !raft_->configuration().IsVoter(wanted_.leader) || !IsFit(wanted_.leader, now) ||
      WouldShortenTtls(wanted_.leader, now)) {
    ticks_preferred_ready_ = 0;
    return;
  }
  ticks_preferred_ready_ = IsCloseBehind(wanted_.leader, now) ? ticks_preferred_ready_ + 1 : 0;
  if (ticks_preferred_ready_ < kTicksUntilHandOver + shard_ % 64) return;
  // A disk that hangs lacks the last entries, too.
  if (raft_->progress().at(wanted_.leader).match < raft_->commit()) return;
  ticks_preferred_ready_ = 0;
  (void)raft_->TransferLeadership(wanted_.leader);
}

void Replica::Handle(GiveUpLead, Context& context) {
  gives_up_lead_ = true;
  if (!raft_.has_value()) return;
  PassToAnyone(context.Now());
  EndRest();
  Work(context);
}

// The followers commit without this disk, and stay loyal, since heartbeats need none. But nothing can be applied here.
void Replica::PassIfDiskHangs(Instant now) {
  const bool behind = raft_->role() == raft::Role::kLeader && raft_->commit() > raft_->durable();
  // Under load a disk may be behind at every tick, and still work.
  const bool hangs = behind && std::exchange(last_durable_, raft_->durable()) == raft_->durable();
  ticks_disk_behind_ = hangs ? ticks_disk_behind_ + 1 : 0;
  if (ticks_disk_behind_ >= kTicksUntilDiskHangs) PassToAnyone(now);
}

bool Replica::IsFit(raft::ReplicaId replica, Instant now) const {
  if (host_.beats == nullptr) return true;
  return replica == raft_->options().id ? host_.beats->own_disk().fit()
                                        : host_.beats->DiskOf(NodeOf(replica), now).fit();
}

bool Replica::WouldShortenTtls(raft::ReplicaId replica, Instant now) const {
  const auto legacy = has_legacy_clock_.find(replica);
  return legacy != has_legacy_clock_.end() && legacy->second && host_.shard_clock->Lag(now) > kClocksDiffer;
}

bool Replica::IsBetterCandidateThan(const raft::Message& request, Instant now) const {
  if (request.kind != raft::MessageKind::kPreVote || request.term <= raft_->term() || gives_up_lead_) return false;
  const raft::Log& log = raft_->log();
  return raft_->configuration().IsVoter(raft_->options().id) && log.Matches(request.index, request.log_term) &&
         WouldShortenTtls(request.from, now);
}

void Replica::PassToAnyone(Instant now) {
  if (raft_->role() != raft::Role::kLeader) return;
  std::vector<raft::ReplicaId> voters = raft_->configuration().voters;
  std::stable_partition(voters.begin(), voters.end(), [&](auto voter) { return !WouldShortenTtls(voter, now); });
  for (const bool fit : {true, false}) {
    for (raft::ReplicaId voter : voters) {
      if (voter == raft_->options().id || !IsCloseBehind(voter, now) || IsFit(voter, now) != fit) continue;
      // Between two full disks there is nothing to choose, unless this node stops.
      if (!fit && !gives_up_lead_) return;
      (void)raft_->TransferLeadership(voter);
      return;
    }
  }
}

// What has to be removed needs a little room, too; it has the reserve.
absl::Status Replica::CheckRoom(const WriteKeys& request, Instant now) const {
  if (host_.beats == nullptr) return absl::OkStatus();
  const bool grows = std::any_of(request.writes.begin(), request.writes.end(), [](const WriteKey& write) {
    return write.value.has_value() || write.add.has_value();
  });
  const DiskRoom most = grows ? DiskRoom::kEnough : DiskRoom::kLow;
  const std::vector<raft::ReplicaId>& voters = raft_->configuration().voters;
  const auto with_room = std::count_if(voters.begin(), voters.end(), [&](raft::ReplicaId voter) {
    const bool self = voter == raft_->options().id;
    return (self ? host_.beats->own_disk() : host_.beats->DiskOf(NodeOf(voter), now)).room <= most;
  });
  if (static_cast<size_t>(with_room) > voters.size() / 2) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the disks under ", ShardName(shard_), " are full, and ", voters.size() - with_room, " of ", voters.size(),
      " copies have no room for ", grows ? "this; reads and removals go on" : "any write", "; nothing was done"));
}

void Replica::Handle(GetShardState, Reply<ShardState> reply, Context& context) {
  if (!raft_.has_value()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is loading")));
  if (raft_->role() != raft::Role::kLeader) {
    return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is led by another node")));
  }
  ShardState state{.shard = shard_, .revision = applied_.revision, .leader = NodeOf(raft_->options().id)};
  state.term = raft_->term().value();
  state.reads = reads_served_;
  // While a change of the members is not committed, some do not know by whom they may be elected.
  const bool certain = !raft_->ChangePending();
  state.copies.push_back({.node = state.leader, .voter = true, .ready = certain});
  for (const auto& [replica, progress] : raft_->progress()) {
    state.copies.push_back({.node = NodeOf(replica),
                            .voter = raft_->configuration().IsVoter(replica),
                            .ready = certain && IsCloseBehind(replica, context.Now()),
                            .entries_behind = raft_->log().last_index() - progress.match});
  }
  reply(std::move(state));
}

}  // namespace troupe
