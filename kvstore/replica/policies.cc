#include "kvstore/replica/policies.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "kvstore/raft/quorum.h"
#include "kvstore/replica/commands/transaction.h"

namespace troupe::replica {
namespace {

const MemberStatus* FindMember(const GroupStatus& group, raft::ReplicaId id) {
  const auto found = std::ranges::find(group.members, id, &MemberStatus::id);
  return found == group.members.end() ? nullptr : &*found;
}

// Whether the group has a caught-up quorum after `changed` is promoted or, if it is a voter, removed.
bool HasQuorumAfter(const GroupStatus& group, const MemberStatus& changed) {
  size_t voters = 0;
  size_t caught_up = 0;
  for (const MemberStatus& member : group.members) {
    if (member.voter == (member.id == changed.id)) continue;
    ++voters;
    if (member.caught_up) ++caught_up;
  }
  return caught_up >= raft::Majority(voters);
}

// A learner's snapshot would take bandwidth from that of a voter, and keep the shard under-replicated for longer. The
// replacement of a dead member is just as urgent, and a voter that is unfit or lacks space may never finish.
bool LearnersMustWait(const GroupStatus& group, const DesiredPlacement& desired) {
  const auto recovers = [&](const MemberStatus& member) {
    return member.voter && member.needs_snapshot && member.fit && !member.waits_for_space && desired.Wants(member.id);
  };
  return std::ranges::all_of(group.members, &MemberStatus::responsive) && std::ranges::any_of(group.members, recovers);
}

}  // namespace

bool DesiredPlacement::Wants(raft::ReplicaId id) const { return voters.empty() || std::ranges::count(voters, id) > 0; }

bool DesiredPlacement::IsDrained(raft::ReplicaId id) const { return std::ranges::count(drained, id) > 0; }

MembershipStep NextMembershipStep(const GroupStatus& group, const DesiredPlacement& desired) {
  using Kind = MembershipStep::Kind;
  std::vector<const MemberStatus*> learners;
  std::vector<const MemberStatus*> leaving;
  for (const MemberStatus& member : group.members) {
    if (member.id == desired.standby && !member.voter) continue;
    const bool wanted = desired.Wants(member.id);
    if (!member.voter && !wanted) return {Kind::kRemove, member.id};
    if (!member.voter) learners.push_back(&member);
    if (!wanted) leaving.push_back(&member);
  }
  for (const raft::ReplicaId id : desired.voters) {
    if (FindMember(group, id) != nullptr) continue;
    return LearnersMustWait(group, desired) ? MembershipStep{} : MembershipStep{Kind::kAddLearner, id};
  }
  if (!std::ranges::all_of(learners, &MemberStatus::caught_up)) return {};

  // A dead voter goes before its replacement is promoted. With both, the quorum would be larger, and losing the new
  // node as well would stop the shard for good.
  for (const MemberStatus* voter : leaving) {
    if (voter->responsive) continue;
    if (!group.liveness_known && !learners.empty()) return {};
    if (HasQuorumAfter(group, *voter)) return {Kind::kRemove, voter->id};
  }
  if (!learners.empty()) {
    return HasQuorumAfter(group, *learners.front()) ? MembershipStep{Kind::kPromote, learners.front()->id}
                                                    : MembershipStep{};
  }
  if (!desired.Wants(group.leader)) {
    const raft::ReplicaId successor = ChooseSuccessor(group, desired, TransferReason::kLeaving);
    return successor == raft::kNobody ? MembershipStep{} : MembershipStep{Kind::kTransferLeadership, successor};
  }
  for (const MemberStatus* voter : leaving) {
    if (HasQuorumAfter(group, *voter)) return {Kind::kRemove, voter->id};
  }
  const bool lacks_standby = desired.standby != raft::kNobody && FindMember(group, desired.standby) == nullptr;
  return lacks_standby ? MembershipStep{Kind::kAddLearner, desired.standby} : MembershipStep{};
}

raft::ReplicaId ChooseSuccessor(const GroupStatus& group, const DesiredPlacement& desired, TransferReason reason) {
  // Once all desired replicas vote, a leaving one would hand leadership straight back.
  const bool promotions_done = std::ranges::all_of(desired.voters, [&](raft::ReplicaId id) {
    const MemberStatus* member = FindMember(group, id);
    return member != nullptr && member->voter;
  });
  const MemberStatus* leader = FindMember(group, group.leader);
  const bool leader_is_unfit = leader != nullptr && !leader->fit;
  const auto eligible = [&](const MemberStatus& member) {
    if (member.id == group.leader || !member.voter || !member.caught_up) return false;
    if (reason == TransferReason::kStopping) return true;
    if (reason == TransferReason::kLeaving) return desired.Wants(member.id);
    if (desired.IsDrained(member.id) || (promotions_done && !desired.Wants(member.id))) return false;
    // An unfit node is no improvement, except over one that is both unfit and drained.
    return member.fit || (reason == TransferReason::kDrained && leader_is_unfit);
  };
  const auto drawbacks = [&](const MemberStatus& member) {
    return std::tuple(!member.fit, desired.IsDrained(member.id), !desired.Wants(member.id), member.lags,
                      member.id != desired.leader);
  };
  const MemberStatus* best = nullptr;
  for (const MemberStatus& member : group.members) {
    if (eligible(member) && (best == nullptr || drawbacks(member) < drawbacks(*best))) best = &member;
  }
  return best == nullptr ? raft::kNobody : best->id;
}

bool RenewsLeases(const WriteKeys& request) {
  std::span<const WriteKey> rows = request.writes;
  // Every commit of a keyspace begins with its head.
  if (!rows.empty() && rows.front().kind == SystemKind::kEtcd) rows = rows.subspan(1);
  return !rows.empty() && std::ranges::all_of(rows, [](const WriteKey& row) {
    return row.stamped && row.condition.kind == Condition::Kind::kPresent;
  });
}

absl::Status CheckDiskSpace(ShardId shard, const WriteKeys& request, const VoterSpace& space) {
  const auto updates_lease = [](const WriteKey& write) {
    return write.kind == SystemKind::kLease && write.condition.kind == Condition::Kind::kPresent;
  };
  // On a full disk, access must be revocable, leases renewable and transactions resolvable. Their rows are small.
  bool needs_space = shard != kMapShard && std::ranges::any_of(request.writes, [&](const WriteKey& write) {
                       return write.kind != SystemKind::kAuth && write.kind != SystemKind::kTxn &&
                              !updates_lease(write) && (write.value.has_value() || write.add.has_value());
                     });
  needs_space = request.adds_data.value_or(needs_space);
  // The deduplication table stores what a transaction reads.
  if (HasAction(request, TxnStep::Action::kRead) && (!IsReadOnly(request) || request.part != nullptr))
    needs_space = true;
  const size_t able = needs_space ? space.with_space : space.with_reserve;
  if (space.leader_lost_files || (space.with_lost_files > 0 && able < raft::Majority(space.voters))) {
    // Otherwise all leases would have expired when the files are back.
    if (RenewsLeases(request)) return absl::OkStatus();
    return absl::ResourceExhaustedError(
        absl::StrCat(space.with_lost_files, " of ", space.voters, " replicas of ", ShardName(shard),
                     " have lost data files, so it takes no writes (see troupe status); nothing was done"));
  }
  const size_t behind = needs_space ? space.behind : 0;
  if (able - behind >= raft::Majority(space.voters)) return absl::OkStatus();
  const std::string others = able >= raft::Majority(space.voters) ? ", while others are down or behind" : "";
  const bool deletes_work = space.with_reserve >= raft::Majority(space.voters);
  absl::Status full = absl::ResourceExhaustedError(
      absl::StrCat("the disks under ", ShardName(shard), " are full, and ", space.voters - able, " of ", space.voters,
                   " replicas have reached their --disk-reserve", others, " (see troupe status); ",
                   deletes_work ? "reads and deletes still work" : "only reads still work", "; nothing was done"));
  if (request.adds_data.has_value()) full.SetPayload(kDiskFullPayload, absl::Cord());
  return full;
}

raft::LogIndex TruncationPoint(raft::LogIndex start, raft::LogIndex flushed,
                               const std::vector<FollowerPosition>& followers, raft::LogIndex over_budget) {
  raft::LogIndex point = flushed;
  for (const FollowerPosition& follower : followers) {
    // A follower that is fetching a snapshot will need the entries after it.
    if (follower.responsive) point = std::min(point, follower.needs_snapshot ? start : follower.match);
  }
  return std::max({point, start, std::min(over_budget, flushed)});
}

}  // namespace troupe::replica
