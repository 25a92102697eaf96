#include "kvstore/replica/policies.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"

namespace troupe::replica {
namespace {

// Replicas are named by letters.
raft::ReplicaId Id(char name) { return raft::ReplicaId(static_cast<uint64_t>(name)); }
char Name(raft::ReplicaId id) { return id == raft::kNobody ? '-' : static_cast<char>(id.value()); }

std::vector<raft::ReplicaId> Ids(std::string_view names) {
  std::vector<raft::ReplicaId> ids;
  for (const char name : names) ids.push_back(Id(name));
  return ids;
}

// The first voter leads.
struct Scenario {
  std::string voters, learners, target, dead, behind, fetching, unfit, drained;
  char preferred = '-';
  bool new_leader = false;

  MemberStatus Member(char name, bool voter) const {
    const auto in = [name](const std::string& names) { return names.find(name) != std::string::npos; };
    return {Id(name),   voter,          !in(dead),   !in(dead) && !in(behind) && !in(fetching),
            !in(unfit), /*lags=*/false, in(fetching)};
  }
  GroupStatus Status() const {
    GroupStatus group{.leader = Id(voters[0]), .liveness_known = !new_leader};
    for (const char name : voters) group.members.push_back(Member(name, true));
    for (const char name : learners) group.members.push_back(Member(name, false));
    return group;
  }
};

// Takes steps until there is none: +add, ^promote, -remove, >transfer.
std::string Steps(Scenario s) {
  const auto target = Ids(s.target), drained = Ids(s.drained);
  std::string steps;
  while (steps.size() < 100) {
    const MembershipStep step = NextMembershipStep(s.Status(), {target, Id(s.preferred), drained});
    if (step.kind == MembershipStep::Kind::kWait) break;
    const char name = Name(step.replica);
    std::erase(s.voters, name);
    std::erase(s.learners, name);
    if (step.kind == MembershipStep::Kind::kAddLearner) s.learners += name;
    if (step.kind == MembershipStep::Kind::kPromote) s.voters += name;
    if (step.kind == MembershipStep::Kind::kTransferLeadership) s.voters.insert(0, 1, name);
    steps += {" +^->"[static_cast<int>(step.kind)], name};
  }
  return steps;
}

char Successor(TransferReason reason, Scenario s) {
  if (s.voters.empty()) s.voters = "abc";
  const auto target = Ids(s.target), drained = Ids(s.drained);
  return Name(ChooseSuccessor(s.Status(), {target, Id(s.preferred), drained}, reason));
}

TEST(MembershipStepTest, ChangesTheReplicationFactor) {
  EXPECT_EQ(Steps({.voters = "a", .target = "abc"}), "+b+c^b^c");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abcde"}), "+d+e^d^e");
  EXPECT_EQ(Steps({.voters = "abcde", .target = "abc"}), "-d-e");
  EXPECT_EQ(Steps({.voters = "abc", .target = "c"}), ">c-a-b");
}

TEST(MembershipStepTest, RemovesALiveVoterOnlyAfterThePromotions) {
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd"}), "+d^d-c");
  EXPECT_EQ(Steps({.voters = "a", .target = "b"}), "+b^b>b-a");
  EXPECT_EQ(Steps({.voters = "abc", .target = "def", .preferred = 'e'}), "+d+e+f^d^e^f>e-a-b-c");
}

TEST(MembershipStepTest, RemovesADeadVoterFirstOnceTheLearnersAreCaughtUp) {
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .dead = "c"}), "+d-c^d");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .dead = "c", .behind = "d"}), "+d");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .dead = "c", .new_leader = true}), "+d");
  EXPECT_EQ(Steps({.voters = "abcde", .target = "abcfg", .dead = "de"}), "+f+g-d-e^f^g");
}

TEST(MembershipStepTest, KeepsACaughtUpQuorum) {
  EXPECT_EQ(Steps({.voters = "abc", .target = "abcde", .behind = "e"}), "+d+e");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .dead = "c", .behind = "b"}), "+d");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .dead = "b"}), "+d^d-c");
  EXPECT_EQ(Steps({.voters = "abcde", .target = "abc", .dead = "bc"}), "");
  EXPECT_EQ(Steps({.voters = "abc", .target = "c", .dead = "c"}), "");
}

TEST(MembershipStepTest, AMoveWaitsForAVotersSnapshotButARepairDoesNot) {
  EXPECT_EQ(Steps({.voters = "abc", .target = "bcd", .fetching = "c"}), "");
  EXPECT_EQ(Steps({.voters = "abc", .target = "abd", .fetching = "c"}), "+d^d-c");
  EXPECT_EQ(Steps({.voters = "abc", .target = "acd", .fetching = "c", .unfit = "c"}), "+d^d-b");
  EXPECT_EQ(Steps({.voters = "abcde", .target = "abcdf", .dead = "e", .fetching = "c"}), "+f-e^f");
  EXPECT_EQ(Steps({.voters = "a", .target = "abc", .fetching = "b"}), "+b+c");
}

TEST(MembershipStepTest, UndoesACancelledMove) {
  EXPECT_EQ(Steps({.voters = "abc", .learners = "d", .target = "abc", .dead = "d"}), "-d");
  EXPECT_EQ(Steps({.voters = "abcd", .target = "abc"}), "-d");
  EXPECT_EQ(Steps({.voters = "abc", .learners = "d", .target = "abe"}), "-d+e^e-c");
}

TEST(SuccessorTest, ADrainedLeaderChoosesThePreferredOrAnyOtherReadyVoter) {
  constexpr TransferReason kDrained = TransferReason::kDrained;
  EXPECT_EQ(Successor(kDrained, {.drained = "a", .preferred = 'c'}), 'c');
  EXPECT_EQ(Successor(kDrained, {.behind = "c", .drained = "a", .preferred = 'c'}), 'b');
  EXPECT_EQ(Successor(kDrained, {.unfit = "c", .drained = "ab"}), '-');
  EXPECT_EQ(Successor(kDrained, {.unfit = "abc", .drained = "ab"}), 'c');
}

// A replica can be elected while its own removal is in its log but not committed.
TEST(SuccessorTest, ADrainedLeaderNeedNotBeAMember) {
  const raft::ReplicaId leader(1), unfit(2), fit(3);
  GroupStatus group{.leader = leader, .members = {{.id = unfit, .fit = false}}};
  EXPECT_EQ(ChooseSuccessor(group, {}, TransferReason::kDrained), raft::kNobody);
  group.members.push_back({.id = fit});
  EXPECT_EQ(ChooseSuccessor(group, {}, TransferReason::kDrained), fit);
}

TEST(SuccessorTest, OnlyAStoppingLeaderSettlesForAnUnfitOrDrainedVoter) {
  EXPECT_EQ(Successor(TransferReason::kUnfit, {.unfit = "ab", .drained = "c"}), '-');
  EXPECT_EQ(Successor(TransferReason::kStopping, {.unfit = "ab", .drained = "c"}), 'c');
  EXPECT_EQ(Successor(TransferReason::kStopping, {.dead = "c", .unfit = "b"}), 'b');
}

TEST(SuccessorTest, LeadershipDoesNotReturnToALeavingVoter) {
  EXPECT_EQ(Successor(TransferReason::kLeaving, {.voters = "ab", .target = "b", .unfit = "b"}), 'b');
  EXPECT_EQ(Successor(TransferReason::kUnfit, {.voters = "ba", .target = "b", .unfit = "b"}), '-');
  // While the learner catches up, the leaving voter can still lead.
  EXPECT_EQ(Successor(TransferReason::kUnfit, {.learners = "d", .target = "abd", .unfit = "ab"}), 'c');
}

TEST(DiskSpaceTest, OnlyDeletesAndTheMapMayUseTheReserve) {
  const WriteKeys set = OneWrite({"k", "v"}), remove = OneWrite({"k"});
  EXPECT_TRUE(CheckDiskSpace(0, set, {3, 2, 2}).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(CheckDiskSpace(0, set, {3, 1, 2})));
  EXPECT_TRUE(CheckDiskSpace(0, remove, {3, 0, 2}).ok());
  EXPECT_TRUE(CheckDiskSpace(kMapShard, set, {3, 0, 2}).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(CheckDiskSpace(kMapShard, set, {3, 0, 1})));
}

TEST(DiskSpaceTest, TheErrorPromisesDeletesOnlyWhileAQuorumTakesThem) {
  const auto promises_deletes = [](const VoterSpace& space) {
    return std::string(CheckDiskSpace(0, OneWrite({"k", "v"}), space).message()).find("deletes") != std::string::npos;
  };
  EXPECT_TRUE(promises_deletes({3, 0, 2}));
  EXPECT_FALSE(promises_deletes({3, 0, 1}));
}

TEST(DiskSpaceTest, AccessCanBeRevokedOnAFullDisk) {
  EXPECT_TRUE(CheckDiskSpace(0, OneWrite({.key = "k", .value = "v", .kind = SystemKind::kAuth}), {3, 0, 2}).ok());
}

TEST(DiskSpaceTest, WhileFilesAreLostOnlyRenewalsOfEitherKindOfLeaseAreAccepted) {
  const auto accepts = [](std::vector<WriteKey> rows) {
    const VoterSpace lost{.voters = 1, .with_lost_files = 1, .leader_lost_files = true};
    return CheckDiskSpace(0, {.writes = std::move(rows)}, lost).ok();
  };
  const auto lease = [](SystemKind kind, Condition condition) {
    return WriteKey{.key = "l", .value = "v", .condition = std::move(condition), .kind = kind, .stamped = true};
  };
  const WriteKey head{.key = "h", .value = "v", .condition = Condition::IfVersion(1), .kind = SystemKind::kEtcd};
  const WriteKey renewal = lease(SystemKind::kEtcd, Condition::IfPresent());
  EXPECT_TRUE(accepts({lease(SystemKind::kLease, Condition::IfPresent())}));
  EXPECT_TRUE(accepts({head, renewal, renewal}));
  EXPECT_FALSE(accepts({lease(SystemKind::kLease, Condition::IfAbsent())}));
  EXPECT_FALSE(accepts({head}));
  EXPECT_FALSE(accepts({head, renewal, lease(SystemKind::kEtcd, {})}));
}

TEST(LearnerWaitTest, AVoterWhoseSnapshotDoesNotFitHoldsUpNoLearner) {
  GroupStatus group = Scenario{.voters = "abc", .fetching = "b"}.Status();
  const auto target = Ids("abd");
  EXPECT_EQ(NextMembershipStep(group, {target}).kind, MembershipStep::Kind::kWait);
  group.members[1].waits_for_space = true;
  EXPECT_EQ(NextMembershipStep(group, {target}).kind, MembershipStep::Kind::kAddLearner);
}

TEST(TruncationPointTest, KeepsWhatResponsiveFollowersNeedWithinTheBudget) {
  const auto point = [](FollowerPosition follower, uint64_t over_budget) {
    return TruncationPoint(raft::LogIndex(10), raft::LogIndex(50), {follower}, raft::LogIndex(over_budget)).value();
  };
  EXPECT_EQ(point({.match = raft::LogIndex(60)}, 0), 50);
  EXPECT_EQ(point({.match = raft::LogIndex(30)}, 0), 30);
  EXPECT_EQ(point({.match = raft::LogIndex(5)}, 0), 10);
  EXPECT_EQ(point({.needs_snapshot = true, .match = raft::LogIndex(30)}, 0), 10);
  EXPECT_EQ(point({.responsive = false}, 0), 50);
  EXPECT_EQ(point({.needs_snapshot = true}, 60), 50);
  EXPECT_EQ(point({.needs_snapshot = true}, 20), 20);
  EXPECT_EQ(point({.match = raft::LogIndex(30)}, 20), 30);
}

}  // namespace

}  // namespace troupe::replica
