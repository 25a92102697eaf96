#include "kvstore/recovery/recovery_plan.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/local_plan.h"
#include "kvstore/recovery/log_rewrite.h"
#include "kvstore/recovery/plan_summary.h"
#include "kvstore/recovery/state_survey.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/storage/memory/memory_log_store.h"
#include "kvstore/storage/memory/memory_state_store.h"
#include "kvstore/storage/restore.h"
#include "kvstore/store/raise_revision.h"
#include "troupe/internal/v1/membership.pb.h"

namespace troupe::recovery {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr ShardId kShards = 2;

std::string IdOf(uint32_t node) { return std::string(32, static_cast<char>('0' + node)); }
raft::ReplicaId On(uint32_t node) { return MakeReplicaId(node, 7); }

// Five nodes. Both shards are on the first three.
ClusterMap OldMap() {
  ClusterMap map{.epoch = 50, .version = kScaleOutVersion, .last_node_number = 5};
  for (uint32_t node = 1; node <= 5; ++node) {
    map.nodes.push_back({.number = node, .id = IdOf(node), .name = absl::StrCat("n", node)});
  }
  const std::vector<raft::ReplicaId> voters = {On(1), On(2), On(3)};
  for (const ShardId shard : {ShardId{0}, ShardId{1}, kMapShard}) map.groups[shard] = UnmovedGroup(shard, voters);
  return map;
}

struct Log {
  ShardId shard = 0;
  uint64_t last_term = 1;
  uint64_t last_index = 1;
  std::vector<uint32_t> voters = {1, 2, 3};
  std::string damage = "";
  uint64_t revision = 0;
};

RecoveryReport NodeWith(uint32_t node, const std::vector<Log>& logs, const ClusterMap& map = OldMap()) {
  RecoveryReport report;
  report.set_cluster_id("aaaaaaaaffffffffbbbbbbbbbbbbbbbb");
  report.set_node_id(IdOf(node));
  report.set_node_name(absl::StrCat("n", node));
  if (map.epoch > 0) report.set_saved_map(EncodeSavedMap(map));
  for (const Log& log : logs) {
    RecoveryReport::Replica& replica = *report.add_replicas();
    replica.set_shard(log.shard);
    replica.set_id(On(node).value());
    replica.set_term(log.last_term);
    replica.set_last_term(log.last_term);
    replica.set_last_index(log.last_index);
    for (const uint32_t voter : log.voters) replica.add_voters(On(voter).value());
    replica.set_damage(log.damage);
    replica.set_revision(log.revision);
  }
  return report;
}

Plan PlanFor(const std::vector<RecoveryReport>& reports) { return PlanRecovery(reports, {kShards, 0x1234}).value(); }
ClusterMap MapOf(const Plan& plan) { return DecodeSavedMap(plan.saved_map()).value(); }
std::string Summary(const Plan& plan) { return absl::StrJoin(SummarizePlan(plan), "\n"); }
std::string ErrorFor(const std::vector<RecoveryReport>& reports) {
  return PlanRecovery(reports, {kShards}).status().ToString();
}

TEST(RecoveryPlanTest, PrefersTheLastTermToTheLengthOfTheLog) {
  const Plan plan = PlanFor({NodeWith(1, {{0, 2, 90}, {1, 4, 11}}), NodeWith(2, {{0, 3, 10}, {1, 4, 10}})});
  EXPECT_EQ(plan.shards(0).replica(), On(2).value());
  EXPECT_EQ(plan.shards(1).replica(), On(1).value());
  EXPECT_EQ(plan.shards(1).term(), 4 + kTermGap);
  EXPECT_THAT(Summary(plan), HasSubstr("2 of 2 shards complete"));
}

TEST(RecoveryPlanTest, SpreadsEqualReplicasOverTheSurvivors) {
  const Plan plan = PlanFor({NodeWith(1, {{0}, {1}}), NodeWith(2, {{0}, {1}})});
  EXPECT_NE(plan.shards(0).node_name(), plan.shards(1).node_name());
}

TEST(RecoveryPlanTest, ADamagedReplicaIsNeitherUsedNorCountedForTheQuorum) {
  const Plan plan = PlanFor({NodeWith(1, {{0}, {1}}), NodeWith(2, {{0, 9, 9, {1, 2, 3}, "bad block"}, {1}})});
  EXPECT_EQ(plan.shards(0).node_name(), "n1");
  EXPECT_EQ(plan.shards(0).outcome(), Plan::OUTCOME_MAY_LACK_WRITES);
  EXPECT_EQ(plan.shards(1).outcome(), Plan::OUTCOME_COMPLETE);
  EXPECT_THAT(Summary(plan), HasSubstr("damaged on n2 and not used: shard 0\n  bad block"));
}

// Shard 0 splits into 2 and 3, shard 1 into 4 and 5, and shard 2 into 6 and 7.
ClusterMap SplittingMap() {
  ClusterMap map = OldMap();
  map.version = kSplitVersion;
  map.founding_shards = kShards;
  map.wanted_shards = 8;
  return map;
}

TEST(RecoveryPlanTest, AChildProvesASplitThatTheMapLacks) {
  RecoveryReport sealed = NodeWith(1, {{0, 1, 9}, {1}}, SplittingMap());
  sealed.mutable_replicas(0)->set_sealed(true);
  EXPECT_THAT(Summary(PlanFor({sealed})), HasSubstr("the unfinished split of shard 0 is undone"));

  const Plan plan = PlanFor({sealed, NodeWith(2, {{2, 1, 9}, {3, 1, 9}}, SplittingMap())});
  EXPECT_THAT(MapOf(plan).shard_map().shards(), ElementsAre(2, 3, 1));
  EXPECT_EQ(MapOf(plan).wanted_shards, 8);
  EXPECT_THAT(Summary(plan), HasSubstr("kept on n2: shards 2-3"));
  EXPECT_FALSE(UsesAncestors(plan));
  EXPECT_THAT(ErrorFor({NodeWith(1, {{2046}}, SplittingMap())}), HasSubstr("has shard 2046"));

  sealed.set_highest_erased_shard(2);
  EXPECT_TRUE(UsesAncestors(PlanFor({sealed})));
}

TEST(RecoveryPlanTest, AChildWithoutDataComesFromItsNearestAncestor) {
  const Plan plan =
      PlanFor({NodeWith(1, {{0, 5, 9}, {7, 0, 0}}, SplittingMap()), NodeWith(2, {{2, 3, 20}}, SplittingMap())});
  EXPECT_THAT(
      Summary(plan),
      HasSubstr("so later writes are lost\n  kept on n1: shard 3\n  kept on n2: shards 6-7\n2 of 5 shards LOST"));
  EXPECT_EQ(plan.shards(0).ancestor(), 2U);
  EXPECT_EQ(plan.shards(0).term(), 5 + kTermGap);
  EXPECT_GT(plan.shards(0).replica(), On(2).value());
  EXPECT_TRUE(UsesAncestors(plan));
}

TEST(RecoveryPlanTest, AnEmptyJoiningReplicaIsNoSurvivor) {
  const Plan plan = PlanFor({NodeWith(4, {{0, 0, 0}, {1, 1, 5}})});
  EXPECT_EQ(plan.shards(0).outcome(), Plan::OUTCOME_LOST);
  EXPECT_GT(plan.shards(0).replica(), On(4).value());
  EXPECT_EQ(plan.shards(1).outcome(), Plan::OUTCOME_STALE);
  EXPECT_TRUE(LosesShards(plan));
  EXPECT_THAT(Summary(plan), HasSubstr("recreated empty on n4: shard 0"));
}

TEST(RecoveryPlanTest, ALeavingReplicaIsUsedOnlyIfNothingBetterExists) {
  const RecoveryReport leaving = NodeWith(4, {{0, 1, 5, {2, 3, 4}}, {1, 1, 5, {2, 3, 4}}});
  const Plan plan = PlanFor({leaving, NodeWith(1, {{0, 1, 8}})});
  EXPECT_EQ(plan.shards(0).node_name(), "n1");
  EXPECT_EQ(plan.shards(0).outcome(), Plan::OUTCOME_MAY_LACK_WRITES);
  EXPECT_EQ(plan.shards(1).outcome(), Plan::OUTCOME_STALE);
  EXPECT_FALSE(LosesShards(plan));
  EXPECT_THAT(Summary(plan), HasSubstr("may be far behind\n  kept on n4: shard 1"));
}

TEST(RecoveryPlanTest, TheMapKeepsTheSurvivorsAndTheNewestSettingsAndSkipsAhead) {
  ClusterMap newer = OldMap();
  newer.epoch = 60;
  newer.replication_factor = 5;
  newer.nodes[2].zone = "east";
  newer.nodes[2].state = ClusterMap::NodeState::kDecommissioning;
  newer.nodes[4].storage = false;
  const Plan plan = PlanFor({NodeWith(3, {{0}}), NodeWith(5, {}, newer)});
  const ClusterMap map = MapOf(plan);
  newer.nodes[2].state = ClusterMap::NodeState::kActive;
  EXPECT_THAT(map.nodes, ElementsAre(newer.nodes[2], newer.nodes[4]));
  EXPECT_EQ(map.replication_factor, 5u);
  EXPECT_EQ(map.epoch, 60 + kEpochGap);
  EXPECT_EQ(map.last_node_number, 5 + kNodeNumberGap);
  for (const auto& [shard, group] : map.groups) {
    EXPECT_FALSE(group.Moving());
    EXPECT_EQ(group.epoch, map.epoch);
    EXPECT_EQ(NodeOf(group.leader), 3u);
    EXPECT_TRUE(map.Knows(group.leader));
  }
  EXPECT_THAT(plan.fenced_nodes(), ElementsAre("n1", "n2", "n4"));
  EXPECT_EQ(plan.new_cluster_id(), "0000123400000000bbbbbbbbbbbbbbbb");
}

TEST(RecoveryPlanTest, AClusterOfRelease02HasNoSavedMap) {
  const ClusterMap map = MapOf(PlanFor({NodeWith(2, {{0}, {1}}, {}), NodeWith(4, {}, {})}));
  EXPECT_EQ(map.version, kScaleOutVersion);
  EXPECT_EQ(map.shards(), kShards);
  EXPECT_EQ(map.replication_factor, 3u);
  EXPECT_EQ(map.nodes.at(0).number, 2u);
  EXPECT_GT(map.nodes.at(1).number, kNodeNumberGap);
  EXPECT_EQ(map.nodes.at(1).number, map.last_node_number);
}

TEST(RecoveryPlanTest, TheVersionIsThatOfTheNewestDirectoryIfTheMapIsMissingOrBehind) {
  for (const ClusterMap& saved : {ClusterMap(), OldMap()}) {
    std::vector<RecoveryReport> reports = {NodeWith(2, {{0}}, saved), NodeWith(3, {{1}}, saved)};
    reports[0].set_format(kCoordinationVersion);
    reports[1].set_format(kCoordinationVersion - 1);
    EXPECT_EQ(MapOf(PlanFor(reports)).version, kCoordinationVersion);
    reports[1].set_format(kNewestClusterVersion + 1);
    EXPECT_THAT(ErrorFor(reports), HasSubstr("use its release"));
  }
}

TEST(RecoveryPlanTest, RevisionsContinueAboveThoseOfAllShardsAndOfEarlierRecoveries) {
  const RecoveryReport intact = NodeWith(1, {{.shard = 0, .revision = 7}, {.shard = kMapShard, .revision = 1000}});
  const Plan plan = PlanFor({intact, NodeWith(2, {{.shard = 1, .damage = "bad block", .revision = 100}})});
  EXPECT_EQ(plan.highest_revision(), 100u);
  EXPECT_THAT(Summary(plan), HasSubstr("versions continue above 4294967396."));
  EXPECT_EQ(PlanFor({NodeWith(1, {}, MapOf(plan))}).highest_revision(), kRevisionGap);
}

TEST(RecoveryPlanTest, KeepsOnlyTheAddressesOfSurvivors) {
  std::vector<RecoveryReport> reports = {NodeWith(1, {{0}}), NodeWith(2, {{1}})};
  for (const char* peer : {"n2:1", "n3:1"}) reports[0].add_peers(peer);
  for (const char* peer : {"n1:1", "n3:1"}) reports[1].add_peers(peer);
  EXPECT_THAT(PlanFor(reports).peers(), ElementsAre("n1:1", "n2:1"));
  EXPECT_THAT(PlanFor({reports[0]}).peers(), ElementsAre());
}

TEST(RecoveryPlanTest, RejectsReportsThatDoNotBelongTogether) {
  RecoveryReport foreign = NodeWith(2, {});
  foreign.set_cluster_id(std::string(32, 'c'));
  EXPECT_THAT(ErrorFor({NodeWith(1, {}), foreign}), HasSubstr("survivors of one cluster"));
  EXPECT_THAT(ErrorFor({NodeWith(1, {}), NodeWith(1, {})}), HasSubstr("n1 is given twice"));
  EXPECT_THAT(ErrorFor({NodeWith(1, {{0}, {0}})}), HasSubstr("was edited"));
  EXPECT_THAT(ErrorFor({NodeWith(1, {{9}})}), HasSubstr("the cluster has 2 shards"));
  EXPECT_THAT(ErrorFor({}), HasSubstr("no report"));
}

TEST(RecoveryPlanTest, AnEditedPlanIsRejected) {
  Plan plan = PlanFor({NodeWith(2, {{0}, {1}}), NodeWith(1, {{0}, {1}})});
  EXPECT_EQ(CheckPlan(plan), absl::OkStatus());
  plan.mutable_shards(0)->set_replica(On(3).value());
  EXPECT_FALSE(CheckPlan(plan).ok());
  EXPECT_FALSE(CheckPlan(Plan()).ok());
}

// Node 2 has an uncommitted tail in shard 0, and a truncated log without a state in shard 1.
// Adds that the node has seen a process of n1 that n1's directory does not know.
RecoveryReport AsWitnessOfRollback(RecoveryReport report) {
  internal::v1::LineageFile file;
  file.set_cluster_id(report.cluster_id());
  internal::v1::LineageMark& seen = *(*file.mutable_peers())[IdOf(1)].mutable_seen();
  seen.set_token(1);
  seen.set_generation(2);
  seen.set_progress(1);
  report.set_lineage(file.SerializeAsString());
  return report;
}

RecoveryReport WithoutLog(RecoveryReport report) {
  report.set_log_damage("lost");
  for (const RecoveryReport::Replica& replica : report.replicas()) {
    RecoveryReport::State& state = *report.add_states();
    state.set_id(replica.shard() + 1);
    state.set_term(replica.last_term());
    state.set_index(replica.last_index());
    *state.mutable_voters() = replica.voters();
  }
  report.clear_replicas();
  return report;
}

TEST(RecoveryPlanTest, ARolledBackVoterIsNotCombinedWithItsStandbyEvenWithoutLogs) {
  const RecoveryReport voter = NodeWith(1, {{0, 2, 9, {1}}, {1, 2, 5, {1}}});
  const RecoveryReport standby = AsWitnessOfRollback(NodeWith(2, {{0, 2, 5, {1}}, {1, 2, 9, {1}}}));
  for (const RecoveryReport& first : {voter, WithoutLog(voter)}) {
    for (const RecoveryReport& second : {standby, WithoutLog(standby)}) {
      EXPECT_THAT(ErrorFor({first, second}), HasSubstr("name only the one to continue from"));
    }
  }
}

TEST(RecoveryPlanTest, ARolledBackVoterThatHasSplitIsNotCombinedWithItsStandby) {
  const RecoveryReport voter = NodeWith(1, {{2, 2, 9, {1}}, {3, 2, 9, {1}}}, SplittingMap());
  const RecoveryReport standby = AsWitnessOfRollback(NodeWith(2, {{0, 2, 5, {1}}, {1, 2, 5, {1}}}));
  EXPECT_THAT(ErrorFor({voter, standby}), HasSubstr("name only the one to continue from"));
}

TEST(RecoveryPlanTest, AShardThatHasMovedAwayFromARolledBackNodeComesFromItsNewVoter) {
  const absl::StatusOr<Plan> plan = PlanRecovery(
      {NodeWith(1, {{0, 1, 5, {1}}, {1, 1, 5, {1}}}), AsWitnessOfRollback(NodeWith(2, {{1, 2, 9, {2}}}))}, {kShards});
  ASSERT_EQ(plan.status(), absl::OkStatus());
  EXPECT_THAT(plan->rolled_back_nodes(), ElementsAre("n1"));
  EXPECT_EQ(plan->shards(0).node_name(), "n1");
  EXPECT_EQ(plan->shards(1).node_name(), "n2");
}

class LogRewriteTest : public testing::Test {
 protected:
  LogRewriteTest() {
    const raft::Configuration voters{.voters = {On(1), On(2), On(3)}};
    const auto entry = std::make_shared<raft::Entry>(raft::Entry{.index = raft::LogIndex(1), .term = raft::Term(2)});
    const LogWrite tail{.begin = Copy{On(2), StateId(1), {.configuration = voters}},
                        .hard_state = raft::HardState{raft::Term(3)},
                        .append = {entry},
                        .take_state = StateId(1)};
    const LogWrite truncated{.shard = 1,
                             .begin = Copy{On(2), StateId(2), {raft::LogIndex(5), raft::Term(2), voters}},
                             .hard_state = raft::HardState{raft::Term(2)},
                             .take_state = StateId(2)};
    EXPECT_TRUE(logs_.Write({&tail, &truncated}, /*sync=*/true).ok());
    EXPECT_TRUE(ReportLogs(logs_, report_).ok());
  }

  const std::shared_ptr<MemoryLogDisk> disk_ = std::make_shared<MemoryLogDisk>();
  MemoryLogStore logs_{disk_};
  MemoryStateStore states_{std::make_shared<MemoryStateDisk>()};
  RecoveryReport report_ = NodeWith(2, {});
};

TEST_F(LogRewriteTest, WithoutAStateStoreOnlyAnUntruncatedLogIsUsable) {
  ASSERT_TRUE(ReportStates(logs_, absl::DataLossError("gone"), report_).ok());
  EXPECT_EQ(report_.replicas(0).damage(), "");
  EXPECT_EQ(report_.replicas(1).damage(), "gone");
}

TEST_F(LogRewriteTest, TheRevisionIncludesJumpsThatOnlyTheLogHas) {
  const auto entry = [](uint64_t index, std::string data) {
    return std::make_shared<raft::Entry>(
        raft::Entry{.index = raft::LogIndex(index), .term = raft::Term(2), .data = std::move(data)});
  };
  const WriteKeys restored = OneWrite({.key = "a", .value = "1", .restored_version = 5000});
  const LogWrite jumps{.append = {entry(2, EncodeCommand(0, {&restored})), entry(3, EncodeSkipRevisions(0, 300))}};
  const LogWrite skips{.shard = 1,
                       .append = {entry(6, EncodeSkipRevisions(0, 1)), entry(7, EncodeSkipRevisions(0, 20))}};
  ASSERT_TRUE(logs_.Write({&jumps, &skips}, /*sync=*/true).ok());
  const AppliedPoint applied{.point = {raft::LogIndex(6), raft::Term(2)}, .revision = 900};
  ASSERT_TRUE(states_.Apply(StateId(2), {.applied = applied}).ok());
  ASSERT_TRUE(ReportStates(logs_, &states_, report_).ok());
  EXPECT_EQ(report_.replicas(0).revision(), 5300u);
  EXPECT_EQ(report_.replicas(1).revision(), 920u);
}

TEST_F(LogRewriteTest, KeepsTheTailAndReplacesWhatIsLostExactlyOnce) {
  ASSERT_TRUE(ReportStates(logs_, &states_, report_).ok());
  const Plan plan = PlanFor({report_});
  EXPECT_TRUE(*LogsMatch(logs_, report_));
  for (int run = 0; run < 2; ++run) {
    ASSERT_EQ(RewriteLogs(plan, report_, logs_), absl::OkStatus());
    disk_->Crash(/*kept=*/0);
    ReplicasByShard present;
    for (const auto& [shard, copy] : logs_.Copies()) {
      const RestoredCopy restored = Restore(shard, logs_, states_).value();
      EXPECT_EQ(restored.damage, absl::OkStatus());
      EXPECT_THAT(MembersOf(restored.raft).voters, ElementsAre(copy.replica));
      EXPECT_EQ(restored.raft.entries.size(), shard == 0 ? 5u : shard == 1 ? 4u : 3u);
      EXPECT_EQ(restored.raft.hard_state.commit, restored.raft.entries.back()->index);
      present[shard] = copy.replica;
    }
    EXPECT_EQ(present.size(), 3u);
    EXPECT_EQ(logs_.highest_state(), StateId(5));
    EXPECT_GT(logs_.Copies().at(0).state, StateId(2)) << "a complete log is replayed into a new state";
    EXPECT_EQ(logs_.Tombstones(), (ReplicasByShard{{1, On(2)}}));
    const LocalPlan next = PlanLocalReplicas(*DecodeSavedMap(logs_.SavedMap()), 2, present, logs_.Tombstones());
    EXPECT_TRUE(next.create.empty() && next.erase.empty());
  }
  EXPECT_FALSE(*LogsMatch(logs_, report_));
}

// Node 2 has lost its log. Its state 1 has the map, and state 2 has shard 1.
class LostLogTest : public testing::Test {
 protected:
  LostLogTest() {
    Write(1, {.writes = {{kMapKey, EncodeClusterMap(OldMap()), 50}}, .applied = At(50)});
    Write(2, {.writes = {RowOf(1)}, .applied = At(10)});
  }

  static AppliedPoint At(uint64_t index) {
    return {{raft::LogIndex(index), raft::Term(2), {.voters = {On(1), On(2), On(3)}}}, index};
  }
  static KeyWrite RowOf(ShardId shard, uint64_t version = 1) {
    return {TagWithin(ShardMap::Founding(kShards).RangeOf(shard)), "value", version};
  }
  void Write(uint64_t state, const StateChange& change) { ASSERT_TRUE(states_.Apply(StateId(state), change).ok()); }
  RecoveryReport Report() {
    RecoveryReport report = NodeWith(2, {}, ClusterMap());
    report.set_log_damage("gone");
    EXPECT_EQ(SurveyStates(states_, report), absl::OkStatus());
    return report;
  }
  // The outcome of shard 0 with one more state.
  Plan::Outcome OutcomeWith(const StateChange& change) {
    Write(9, change);
    const Plan plan = PlanFor({Report()});
    EXPECT_TRUE(states_.Drop(StateId(9)).ok());
    return plan.shards(0).outcome();
  }

  MemoryStateStore states_{std::make_shared<MemoryStateDisk>()};
};

TEST_F(LostLogTest, OnlyCompleteStatesAreUsed) {
  AppliedPoint partial = At(5);
  partial.partial_requests = 1;
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}, .applied = At(5)}), Plan::OUTCOME_STATE_ONLY);
  EXPECT_EQ(OutcomeWith({.applied = At(5)}), Plan::OUTCOME_STATE_ONLY);
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}}), Plan::OUTCOME_LOST);
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}, .applied = partial}), Plan::OUTCOME_LOST);
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0, 6)}, .applied = At(5)}), Plan::OUTCOME_LOST);
  EXPECT_EQ(OutcomeWith({.applied = At(5), .answers = {{raft::LogIndex(6), "a"}}}), Plan::OUTCOME_LOST);
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0), RowOf(1)}, .applied = At(5)}), Plan::OUTCOME_LOST);
}

TEST_F(LostLogTest, AStateThatMayHaveBeenDroppedIsNotUsed) {
  AppliedPoint leaving = At(5);
  leaving.target = {51, {On(1), On(3), On(4)}};
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}, .applied = leaving}), Plan::OUTCOME_LOST);
  Write(3, {.writes = {RowOf(0)}, .applied = At(4)});
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}, .applied = At(5)}), Plan::OUTCOME_LOST);
  EXPECT_EQ(OutcomeWith({.writes = {RowOf(0)}}), Plan::OUTCOME_STATE_ONLY) << "a partial fetch replaces nothing";
  ClusterMap moved = OldMap();
  ++moved.epoch;
  moved.groups[0] = UnmovedGroup(0, leaving.target.voters);
  EXPECT_EQ(PlanFor({Report(), NodeWith(5, {}, moved)}).shards(0).outcome(), Plan::OUTCOME_LOST);
}

TEST_F(LostLogTest, ALogThatReachesAsFarWinsAndAStateMakesNoQuorum) {
  const auto outcome = [&](const Log& log) { return PlanFor({Report(), NodeWith(1, {log})}).shards(1).outcome(); };
  EXPECT_EQ(outcome({1, 2, 10}), Plan::OUTCOME_MAY_LACK_WRITES);
  EXPECT_EQ(outcome({1, 2, 9}), Plan::OUTCOME_STATE_ONLY);
  EXPECT_EQ(outcome({1, 1, 99}), Plan::OUTCOME_STATE_ONLY);
}

TEST_F(LostLogTest, TheMapMayComeFromAnotherSurvivor) {
  ASSERT_TRUE(states_.Drop(StateId(1)).ok());
  EXPECT_THAT(ErrorFor({Report()}), HasSubstr("no state has the cluster map"));
  EXPECT_EQ(PlanFor({Report(), NodeWith(5, {})}).shards(1).state(), 2u);
}

TEST_F(LostLogTest, TheNewLogContinuesTheStateAndReusesNoNumber) {
  Write(7, {.writes = {RowOf(0, 900)}});
  const Plan plan = PlanFor({Report(), NodeWith(1, {{0}})});
  EXPECT_GE(plan.highest_revision(), 900u);
  MemoryLogStore logs(std::make_shared<MemoryLogDisk>());
  ASSERT_EQ(RewriteLogs(plan, Report(), logs), absl::OkStatus());
  EXPECT_EQ(logs.Copies().at(1), (Copy{On(2), StateId(2), At(10).point}));
  EXPECT_EQ(logs.highest_state(), StateId(7));
  EXPECT_TRUE(logs.Unfinished().empty());
}

}  // namespace
}  // namespace troupe::recovery
