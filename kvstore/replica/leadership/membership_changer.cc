#include "kvstore/replica/leadership/membership_changer.h"

#include <algorithm>
#include <span>

#include "kvstore/replica/commands/command.h"

namespace troupe::replica {
namespace {

constexpr uint64_t kFirstProbeValidTicks = 2;

bool HasExactly(const raft::Configuration& members, std::span<const raft::ReplicaId> voters,
                raft::ReplicaId standby = raft::kNobody) {
  const std::span<const raft::ReplicaId> learners(&standby, standby == raft::kNobody ? 0 : 1);
  return std::ranges::equal(members.learners, learners) && std::ranges::is_permutation(members.voters, voters);
}

// The log does not record the standby, so only a map that is as new as the log's target can name it.
raft::ReplicaId DesiredStandby(const WantedCopies& wanted, const AppliedPoint& applied) {
  if (!wanted.copies.empty()) return wanted.epoch >= applied.target.epoch ? wanted.standby : raft::kNobody;
  // A replica that has just started, or that a split has made, keeps its standby until it is told the map.
  const raft::Configuration& members = applied.point.configuration;
  const bool has_standby =
      members.learners.size() == 1 && members.voters.size() == 1 && members.voters == applied.target.voters;
  return has_standby ? members.learners.front() : raft::kNobody;
}

raft::Proposed ProposeEmptyEntry(raft::Raft& raft) { return raft.Propose(EncodeCommand(/*clock=*/0, {})); }

}  // namespace

bool MembershipChanger::HasNewerTarget(const AppliedPoint& applied) const {
  if (wanted_.copies.empty()) return false;
  return wanted_.epoch > applied.target.epoch;
}

DesiredPlacement MembershipChanger::Desired(const AppliedPoint& applied) const {
  const bool from_map = applied.target.epoch == 0 || HasNewerTarget(applied);
  return {from_map ? wanted_.copies : applied.target.voters, wanted_.leader, wanted_.drained,
          DesiredStandby(wanted_, applied)};
}

bool MembershipChanger::IsIdle(const raft::Raft& raft, const AppliedPoint& applied) const {
  if (applied.sealed.has_value()) return true;  // a move continues in the children
  if (HasNewerTarget(applied)) return false;
  const DesiredPlacement desired = Desired(applied);
  return desired.voters.empty() || HasExactly(raft.configuration(), desired.voters, desired.standby);
}

uint64_t MembershipChanger::SettledEpoch(const raft::Raft& raft, const AppliedPoint& applied) {
  const bool settled = raft.role() == raft::Role::kLeader && applied.point.term == raft.term() &&
                       !raft.ChangePending() && HasExactly(raft.configuration(), applied.target.voters);
  return settled ? applied.target.epoch : 0;
}

raft::ReplicaId MembershipChanger::Advance(raft::Raft& raft, const AppliedPoint& applied, Instant now) {
  if (raft.role() != raft::Role::kLeader) return raft::kNobody;
  if (std::exchange(led_term_, raft.term()) != raft.term()) led_since_ = peers_.ticks();
  // Until an entry of this term is applied, the log may hold a newer target than the state does.
  if (IsIdle(raft, applied) || applied.point.term != raft.term()) return raft::kNobody;
  if (target_entry_.term == raft.term() && applied.point.index < target_entry_.index) return raft::kNobody;
  // Whatever Raft refuses below is proposed again after the next event.
  if (HasNewerTarget(applied)) {
    target_entry_ = raft.Propose(EncodeTarget(clock_.Now(now), {wanted_.epoch, wanted_.copies}));
    return raft::kNobody;
  }
  if (raft.ChangePending()) return raft::kNobody;

  GroupStatus group = peers_.Group(raft, now);
  group.liveness_known = peers_.ticks() - led_since_ > PeerTracker::kResponsiveTicks;
  const MembershipStep step = NextMembershipStep(group, Desired(applied));
  const auto propose = [&](raft::Change::Kind kind) {
    return raft.ProposeChange({kind, step.replica}).refusal == raft::Refusal::kNone;
  };
  switch (step.kind) {
    case MembershipStep::Kind::kWait:
      break;
    case MembershipStep::Kind::kAddLearner:
      // Without a further entry, Raft would not contact the learner before the next heartbeat.
      if (propose(raft::Change::Kind::kAddLearner)) ProposeEmptyEntry(raft);
      break;
    case MembershipStep::Kind::kPromote:
      if (raft.configuration().voters.size() > 1 || LearnersPassedProbe(raft)) propose(raft::Change::Kind::kAddVoter);
      break;
    case MembershipStep::Kind::kRemove:
      propose(raft::Change::Kind::kRemove);
      break;
    case MembershipStep::Kind::kTransferLeadership:
      return step.replica;
  }
  return raft::kNobody;
}

// With two voters, losing either stops the shard. So the second is added only when the next step can follow at once:
// when all learners have acknowledged an entry that was proposed a moment ago.
bool MembershipChanger::LearnersPassedProbe(raft::Raft& raft) {
  if (probe_.has_value() && peers_.ticks() - probe_->tick <= probe_->valid_ticks) {
    return std::ranges::all_of(raft.configuration().learners,
                               [&](raft::ReplicaId id) { return raft.progress().at(id).match >= probe_->index; });
  }
  // The round trip may be longer than the last probe was valid.
  const bool just_expired = probe_.has_value() && peers_.ticks() - probe_->tick <= 2 * probe_->valid_ticks;
  const uint64_t valid_ticks =
      just_expired ? std::min(2 * probe_->valid_ticks, PeerTracker::kResponsiveTicks) : kFirstProbeValidTicks;
  const raft::Proposed proposed = ProposeEmptyEntry(raft);
  if (proposed.refusal == raft::Refusal::kNone) probe_ = Probe{peers_.ticks(), proposed.index, valid_ticks};
  return false;
}

}  // namespace troupe::replica
