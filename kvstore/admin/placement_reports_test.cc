#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/admin/placement_remedies.h"
#include "kvstore/admin/placement_report.h"
#include "kvstore/admin/placement_upgrade.h"
#include "kvstore/admin/sync_check.h"
#include "kvstore/placement/operator_changes.h"
#include "kvstore/placement/reconcile.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr ShardId kShards = 6;

void AddNode(PlacementSnapshot& snapshot, const std::string& name) {
  const auto number = static_cast<uint32_t>(snapshot.map.nodes.size() + 1);
  snapshot.map.nodes.push_back({number, absl::StrCat("id", number), name});
  snapshot.conditions.liveness[number] = Liveness::kUp;
}

// Every group has an in-sync replica on each node, and is led by its preferred leader.
PlacementSnapshot Settled(uint32_t nodes) {
  PlacementSnapshot snapshot{.map = {.epoch = 9}};
  std::vector<raft::ReplicaId> replicas;
  ShardState state;
  for (uint32_t node = 1; node <= nodes; ++node) {
    AddNode(snapshot, absl::StrCat("n", node));
    replicas.push_back(MakeReplicaId(node, 1));
    state.copies.push_back({.node = node, .voter = true, .ready = true});
  }
  const auto add_group = [&](ShardId shard) {
    snapshot.map.groups[shard] = UnmovedGroup(shard, replicas);
    state.leader = NodeOf(snapshot.map.groups[shard].leader);
    return state;
  };
  for (ShardId shard = 0; shard < kShards; ++shard) snapshot.shards[shard] = add_group(shard);
  snapshot.map_group = add_group(kMapShard);
  return snapshot;
}

// A new directory takes the name of the node with this number, and its place in the groups' targets.
void ReplaceDirectory(PlacementSnapshot& snapshot, uint32_t number) {
  AddNode(snapshot, absl::StrCat("n", number));
  snapshot.conditions.liveness[number] = Liveness::kFailed;
  for (auto& [shard, group] : snapshot.map.groups) {
    group.leaving = {MakeReplicaId(number, 1)};
    std::ranges::replace(group.target, group.leaving[0], MakeReplicaId(snapshot.map.nodes.back().number, 2));
  }
}

cluster::v1::Placement Report(const PlacementSnapshot& snapshot) {
  return ReportPlacement(snapshot, AssessReplication(snapshot));
}

TEST(PlacementReportTest, AnyPendingChangeEndsTheBalance) {
  ASSERT_TRUE(Report(Settled(3)).balanced());
  using Change = void (*)(PlacementSnapshot&);
  const std::vector<std::pair<std::string, Change>> changes = {
      {"joining node",
       [](PlacementSnapshot& s) {
         s.joining.push_back({"app", /*storage=*/false});
       }},
      {"newer map", [](PlacementSnapshot& s) { s.newer_map_exists = true; }},
      {"unconfirmed target", [](PlacementSnapshot& s) { s.map.groups[0].members.clear(); }},
      {"paused plan", [](PlacementSnapshot& s) { AddNode(s, "n4"), s.map.paused = true; }},
      {"other leader", [](PlacementSnapshot& s) { s.shards[0]->leader = 2; }},
      {"drained leader", [](PlacementSnapshot& s) { s.map.nodes[0].state = ClusterMap::NodeState::kDraining; }},
      {"lagging replica", [](PlacementSnapshot& s) { s.shards[0]->copies[2].ready = false; }},
      {"no leader", [](PlacementSnapshot& s) { s.shards[0].reset(); }},
      {"no map leader", [](PlacementSnapshot& s) { s.map_group.reset(); }},
      {"no map", [](PlacementSnapshot& s) { s.map = {}; }}};
  for (const auto& [name, change] : changes) {
    PlacementSnapshot snapshot = Settled(3);
    change(snapshot);
    EXPECT_FALSE(Report(snapshot).balanced()) << name;
  }
}

TEST(PlacementReportTest, TooFewNodesAreAWarningUntilEnoughHaveJoined) {
  PlacementSnapshot snapshot = Settled(1);
  AddNode(snapshot, "n2");
  EXPECT_TRUE(Report(snapshot).balanced());
  EXPECT_THAT(Report(snapshot).warnings(), ElementsAre(HasSubstr("has 2 storage nodes; add 1")));
  snapshot.joining.push_back({"n3", /*storage=*/false});
  EXPECT_THAT(Report(snapshot).under_replicated_shards(), IsEmpty());
  snapshot.joining.back().storage = true;
  EXPECT_EQ(Report(snapshot).under_replicated_shards_size(), kShards);
}

TEST(PlacementReportTest, TwoNodesAreUnderReplicatedUntilTheStandbysAreInSync) {
  PlacementSnapshot snapshot = Settled(1);
  snapshot.map.version = kStandbyVersion;
  AddNode(snapshot, "n2");
  EXPECT_EQ(Report(snapshot).under_replicated_shards_size(), kShards);
  Reconcile(snapshot.map, snapshot.conditions, {});
  for (auto& [shard, state] : snapshot.shards) state->copies.push_back({.node = 2, .ready = true});
  EXPECT_TRUE(Report(snapshot).balanced());
  EXPECT_EQ(Report(snapshot).nodes(1).replicas(), kShards);
  EXPECT_EQ(Report(snapshot).nodes(1).planned_replicas(), kShards);
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 0U);
  snapshot.shards[4]->copies[1].ready = false;
  EXPECT_THAT(Report(snapshot).under_replicated_shards(), ElementsAre(4));
  EXPECT_THAT(UnderReplicationRemedy(snapshot), HasSubstr("wait for n2 to catch up on shard/4;"));
  snapshot.conditions.liveness[2] = Liveness::kDown;
  EXPECT_EQ(Report(snapshot).under_replicated_shards_size(), kShards);
  EXPECT_EQ(UnderReplicationRemedy(snapshot),
            "start n2 again; otherwise add a node, or go on with one copy after `troupe decommission n2`");
}

TEST(PlacementReportTest, WarnsOfAZoneWithAQuorum) {
  PlacementSnapshot snapshot = Settled(3);
  EXPECT_THAT(Report(snapshot).warnings(), IsEmpty());
  for (ClusterMap::Node& node : snapshot.map.nodes) node.zone = node.name;
  EXPECT_THAT(Report(snapshot).warnings(), IsEmpty());
  snapshot.map.nodes[2].zone = "n1";
  EXPECT_THAT(Report(snapshot).warnings(), ElementsAre(HasSubstr("zone n1 holds a quorum of 6 of 6 shards")));
}

TEST(PlacementReportTest, WarnsOfADecommissionWithoutADestination) {
  PlacementSnapshot snapshot = Settled(3);
  AddNode(snapshot, "n4");
  snapshot.map.nodes[0].state = ClusterMap::NodeState::kDecommissioning;
  EXPECT_THAT(Report(snapshot).warnings(), IsEmpty());
  EXPECT_EQ(Report(snapshot).nodes(0).planned_replicas(), 0U);
  snapshot.conditions.full_disks.insert(4);
  EXPECT_THAT(Report(snapshot).warnings(), ElementsAre(HasSubstr("the decommission of n1 cannot proceed")));
}

TEST(ReplicationHealthTest, AChangeInFlightCountsOnlyWhileTheShardGrows) {
  PlacementSnapshot snapshot = Settled(3);
  AddNode(snapshot, "n4");
  snapshot.shards[0]->copies.push_back({.node = 4, .voter = true});
  for (CopyState& replica : snapshot.shards[0]->copies) {
    replica.in_sync = true;
    replica.ready = false;
  }
  EXPECT_THAT(AssessReplication(snapshot).under_replicated, IsEmpty());
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 1U);
  snapshot.shards[0]->copies.back().in_sync = false;
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 0U) << "four voters need three for a quorum";
  snapshot.shards[0]->copies.back().in_sync = true;
  snapshot.map.groups[0].members.resize(1);
  EXPECT_THAT(AssessReplication(snapshot).under_replicated, ElementsAre(0));
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 0U);
}

TEST(ReplicationHealthTest, FiveReplicasTolerateTwoFailures) {
  PlacementSnapshot snapshot = Settled(5);
  snapshot.map.replication_factor = 5;
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 2U);
  snapshot.conditions.liveness[5] = Liveness::kFailed;
  const ReplicationHealth health = AssessReplication(snapshot);
  EXPECT_EQ(health.nodes_may_fail, 1U);
  const Problem problem = UnderReplicationProblem(snapshot, health).value_or(Problem());
  EXPECT_THAT(problem.summary, HasSubstr("6 of 6 shards are under-replicated: fewer than 5"));
  EXPECT_EQ(problem.remedy, "start n5 again");
  AddNode(snapshot, "n6");
  EXPECT_THAT(UnderReplicationRemedy(snapshot),
              AllOf(HasSubstr("--replace-after"), HasSubstr("troupe decommission n5")));
}

TEST(PlacementRemediesTest, ALostNodeGetsOnlyTheStepsThatCanWork) {
  const std::string restart = "start it again on its data directory";
  PlacementSnapshot snapshot = Settled(3);
  snapshot.conditions.liveness[3] = Liveness::kDown;
  EXPECT_EQ(LostNodeRemedy(snapshot, "n3"),
            restart + "; if it is lost for good, add a node and run: troupe decommission n3");
  EXPECT_THAT(LostNodeRemedy(snapshot, "app"), HasSubstr("it holds no replicas"));
  AddNode(snapshot, "n4");
  EXPECT_EQ(LostNodeRemedy(snapshot, "n3"), restart + "; if it is lost for good, run: troupe decommission n3");
  snapshot.map.nodes[2].state = ClusterMap::NodeState::kDecommissioning;
  EXPECT_THAT(LostNodeRemedy(snapshot, "n3"), HasSubstr("troupe rebalance"));
  snapshot.conditions.liveness[2] = Liveness::kDown;
  EXPECT_EQ(LostNodeRemedy(snapshot, "n3"), restart);
}

TEST(PlacementRemediesTest, ARecoveryIsAdvisedOnlyWithoutAQuorum) {
  PlacementSnapshot snapshot = Settled(3);
  snapshot.conditions.liveness[3] = Liveness::kDown;
  EXPECT_THAT(NoLeaderRemedy(snapshot, 0), Not(HasSubstr("recover")));
  snapshot.conditions.liveness[2] = Liveness::kDown;
  EXPECT_THAT(NoLeaderRemedy(snapshot, 0), AllOf(HasSubstr("start n2, n3 again"), HasSubstr("recover")));
  EXPECT_EQ(MassFailureRemedy(snapshot), "start n2, n3 again");
}

TEST(PlacementRemediesTest, LostReplicasAreNamedAlthoughAllNodesAreAlive) {
  PlacementSnapshot snapshot = Settled(3);
  ReplaceDirectory(snapshot, 1);
  snapshot.shards[0].reset();
  EXPECT_THAT(PlacementOutages(snapshot), IsEmpty());
  EXPECT_THAT(NoLeaderRemedy(snapshot, 0), HasSubstr("wait for an election"));

  snapshot.conditions.liveness[2] = Liveness::kDown;
  EXPECT_THAT(NoLeaderRemedy(snapshot, 0), HasSubstr("start n2 again, or restart n1 on its previous data directory;"));

  // Without a quorum, the second new directory cannot enter the map.
  snapshot.conditions.liveness[2] = Liveness::kFailed;
  snapshot.joining.push_back({"n2"});
  const std::vector<Problem> outages = PlacementOutages(snapshot);
  ASSERT_EQ(outages.size(), 1U);
  EXPECT_THAT(outages[0].summary, AllOf(HasSubstr("replicas on n1, n2 are lost"), HasSubstr("1 of 6 shards")));
  EXPECT_EQ(outages[0].remedy,
            "restart n1, n2 on their previous data directories; if the quorum is lost for good, stop the survivors and "
            "run `troupe-node recover DIR...`");
}

TEST(PlacementRemediesTest, ALaggingVoterIsNamed) {
  PlacementSnapshot snapshot = Settled(3);
  snapshot.shards[4]->copies[2].ready = false;
  EXPECT_THAT(UnderReplicationRemedy(snapshot), HasSubstr("wait for n3 to catch up on shard/4;"));
  snapshot.map_group->copies[1].ready = false;
  EXPECT_THAT(UnderReplicationRemedy(snapshot), HasSubstr("wait for n2, n3 to catch up on shard/4 and 1 more;"));
}

TEST(PlacementRemediesTest, AReplacedNodeNeedNotBeStarted) {
  PlacementSnapshot snapshot = Settled(3);
  snapshot.conditions.liveness[3] = Liveness::kDown;
  AddNode(snapshot, "n3");
  EXPECT_THAT(UnderReplicationRemedy(snapshot), HasSubstr("wait for the replicas"));
}

TEST(ReplicationHealthTest, TheMapGroupLimitsToleranceOnlyWhileItGrows) {
  PlacementSnapshot snapshot = Settled(3);
  snapshot.map_group->copies[2].ready = false;
  EXPECT_TRUE(AssessReplication(snapshot).map_group_under_replicated);
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 1U);
  snapshot.map.groups[kMapShard].members.resize(1);
  EXPECT_EQ(AssessReplication(snapshot).nodes_may_fail, 0U);
}

class SplitReportTest : public testing::Test {
 protected:
  using Split = cluster::v1::ShardSplit;

  SplitReportTest() {
    EXPECT_EQ(SetWantedShards(snapshot_.map, kShards + 1), absl::OkStatus());
    snapshot_.map.split_phase = ClusterMap::SplitPhase::kOrdered;
  }
  void Divide() {
    for (CopyState& replica : snapshot_.shards[0]->copies) replica.split = split::CopyStatus::kCopied;
    snapshot_.shards[6] = snapshot_.shards[7] = snapshot_.shards[0];
    snapshot_.shards.erase(0);
    snapshot_.dividing = {6, 7};
  }
  Split Current() const { return Report(snapshot_).split(); }

  PlacementSnapshot snapshot_ = Settled(3);
};

TEST_F(SplitReportTest, IsBalancedOnlyOnceTheChildrenArePublished) {
  snapshot_.shards[0]->copies[1].split = split::CopyStatus::kCopied;
  EXPECT_THAT(Current().description(), HasSubstr("1 of 3 replicas done"));
  EXPECT_FALSE(Report(snapshot_).balanced());
  Divide();
  EXPECT_EQ(Current().description(), "the split of shard 0 is handing over to shards 6 and 7");
  EXPECT_FALSE(Report(snapshot_).balanced());
  PublishSplit(snapshot_.map);
  EXPECT_FALSE(Report(snapshot_).has_split());
  EXPECT_TRUE(Report(snapshot_).balanced());
  EXPECT_EQ(AssessReplication(snapshot_).nodes_may_fail, 1U);
  EXPECT_EQ(AssessReplication(snapshot_).fewest_voters, 3U);
}

TEST_F(SplitReportTest, NamesWhatTheSplitWaitsFor) {
  snapshot_.shards[0]->copies[2].split = split::CopyStatus::kNeedsSpace;
  EXPECT_EQ(Current().description(), "the split of shard 0 waits for disk space on n3");
  snapshot_.conditions.liveness[3] = Liveness::kDown;
  EXPECT_EQ(Current().state(), Split::COPYING);
  AddNode(snapshot_, "n4");
  snapshot_.map.groups[0].target.back() = MakeReplicaId(4, 9);
  EXPECT_EQ(Current().state(), Split::WAITING_FOR_MOVE);
  EXPECT_EQ(Current().remedy(), "");
  snapshot_.conditions.liveness[4] = Liveness::kDown;
  EXPECT_THAT(Current().description(), HasSubstr("n4, which is down"));
  snapshot_.map.paused = true;
  EXPECT_EQ(Current().state(), Split::PAUSED);
  Divide();
  EXPECT_EQ(Current().state(), Split::DIVIDING);
  snapshot_.unwritable = {2};
  EXPECT_EQ(Current().description(), "the split of shard 0 waits for disk space on n2");
  snapshot_.conditions.liveness[2] = Liveness::kDown;
  EXPECT_EQ(Current().state(), Split::WAITING_FOR_QUORUM);
  EXPECT_THAT(Current().remedy(), HasSubstr("start n2, n3, n4 again"));
}

TEST_F(SplitReportTest, OnlyALiveReplicaThatStillDividesMayLag) {
  Divide();
  snapshot_.shards[7]->copies[2].ready = false;
  EXPECT_THAT(AssessReplication(snapshot_).under_replicated, IsEmpty());
  snapshot_.conditions.liveness[3] = Liveness::kDown;
  EXPECT_THAT(AssessReplication(snapshot_).under_replicated, ElementsAre(1, 2, 3, 4, 5, 6, 7));
  snapshot_.conditions.liveness[3] = Liveness::kUp;
  PlacementSnapshot without_map = snapshot_;
  AddNode(without_map, "n4");
  without_map.conditions.liveness[4] = Liveness::kDown;
  without_map.map.groups[kMapShard] = UnmovedGroup(kMapShard, {MakeReplicaId(4, 1)});
  EXPECT_THAT(AssessReplication(without_map).under_replicated, ElementsAre(7));
  snapshot_.dividing.clear();
  EXPECT_THAT(AssessReplication(snapshot_).under_replicated, ElementsAre(7));
}

TEST_F(SplitReportTest, AChildWhoseNodeHasNotCopiedTheParentIsNotInSync) {
  Divide();
  snapshot_.shards[7]->copies[2].ready = false;
  snapshot_.shards[7]->copies[2].split = split::CopyStatus::kNone;
  EXPECT_EQ(AssessReplication(snapshot_).nodes_may_fail, 0U);
}

TEST_F(SplitReportTest, AChildThatFetchesASnapshotIsNotInSync) {
  Divide();
  snapshot_.shards[7]->copies[2].ready = false;
  EXPECT_EQ(AssessReplication(snapshot_).nodes_may_fail, 1U);
  snapshot_.shards[7]->copies[2].needs_snapshot = true;
  EXPECT_EQ(AssessReplication(snapshot_).nodes_may_fail, 0U);
}

TEST_F(SplitReportTest, NamesWhatDefersAPlannedSplit) {
  snapshot_.map.wanted_shards = kShards;
  snapshot_.map.planned_shards = 2 * kShards;
  snapshot_.map.version = kNewestClusterVersion;
  EXPECT_EQ(Current().description(), "the split of shard 0 is planned");
  EXPECT_FALSE(Report(snapshot_).balanced());
  snapshot_.shards[3]->copies[2].ready = false;
  EXPECT_THAT(Current().description(), HasSubstr("under-replicated"));
  snapshot_.shards[4].reset();
  EXPECT_THAT(Current().description(), HasSubstr("shards do not serve"));
  snapshot_.backup_or_restore = true;
  EXPECT_THAT(Current().description(), HasSubstr("a backup or restore runs"));
  snapshot_.conditions.liveness[3] = Liveness::kDown;
  EXPECT_THAT(Current().description(), HasSubstr("n3 is down"));
  snapshot_.mixed_releases = true;
  EXPECT_THAT(Current().description(), HasSubstr("an upgrade is unfinished"));
  snapshot_.mixed_releases = false;
  --snapshot_.map.version;
  EXPECT_THAT(Current().description(), HasSubstr("an upgrade is unfinished"));
}

TEST_F(SplitReportTest, StatesKeepTheShardsOfTheirTime) {
  using testing::Key;
  const StatesByShard states = IndexByShard(ShardMap::Founding(2).WithSize(4), {ShardState{.shard = 2}, {}, {}});
  ASSERT_THAT(states, ElementsAre(Key(1), Key(2), Key(3)));
  EXPECT_TRUE(states.at(2).has_value());
}

TEST(UpgradeTest, InvolvesLiveNodesAndThoseThatMayHoldReplicas) {
  PlacementSnapshot snapshot = Settled(3);
  AddNode(snapshot, "gone");
  const auto member = [](const std::string& name, const std::string& id, swim::State state) {
    swim::Member result;
    result.node.name = name;
    result.node.id = id;
    result.state = state;
    return result;
  };
  const std::vector<swim::Member> members = {member("app", "new", swim::State::kAlive),
                                             member("gone", "id4", swim::State::kDead),
                                             member("n1", "id1", swim::State::kAlive)};
  const auto has_id = [](const char* id) { return Field(&ProfiledNode::id, id); };
  EXPECT_THAT(UpgradeParticipants(snapshot.map, members),
              ElementsAre(has_id("new"), has_id("id1"), has_id("id2"), has_id("id3")));
}

TEST(UpgradeTest, ARefusalNamesTheNodesThatAreNotReady) {
  std::vector<ProfiledNode> nodes = {{"n1", "id1", NodeProfile()}};
  EXPECT_EQ(CheckCanFinalize(nodes), absl::OkStatus());
  nodes.push_back({"n2", "id2", NodeProfile{.supported_version = kOldestServingVersion}});
  nodes.push_back({"n3", "id3"});
  const absl::Status refusal = CheckCanFinalize(nodes);
  EXPECT_TRUE(absl::IsFailedPrecondition(refusal));
  EXPECT_THAT(std::string(refusal.message()),
              AllOf(HasSubstr("not upgraded: n2 ("), HasSubstr("no answer from: n3 ("), Not(HasSubstr("n1"))));
}

class SyncCheckTest : public testing::Test {
 protected:
  // Returns what the node waits for. Gossip takes the nodes in `alive_` for alive.
  std::string Update(SyncCheck& check) {
    std::vector<swim::Member> members;
    for (const uint32_t number : alive_) {
      const ClusterMap::Node& node = *snapshot_.map.Find(number);
      members.push_back({.node = {{node.name, node.id, generation_}, /*address=*/""}});
    }
    check.Update(snapshot_, members, now_);
    return check.why_not();
  }
  void SetReplicas(const CopyState& replica, size_t position) {
    for (auto& [shard, state] : snapshot_.shards) state->copies[position] = replica;
    snapshot_.map_group->copies[position] = replica;
  }

  PlacementSnapshot snapshot_ = Settled(3);
  std::vector<uint32_t> alive_ = {1, 2, 3};
  uint64_t generation_ = 1;
  Instant now_;
  SyncCheck n1_{"id1"};
};

TEST_F(SyncCheckTest, ANewDirectoryWaitsUntilItHasReplacedThePreviousOneInEveryGroup) {
  SyncCheck check("id4");
  EXPECT_THAT(Update(check), HasSubstr("not in the cluster map"));
  ReplaceDirectory(snapshot_, 1);
  alive_ = {2, 3, 4};
  EXPECT_THAT(Update(check), AllOf(HasSubstr("shard/0 has no replica"), HasSubstr("and 4 more")));
  SetReplicas({.node = 4}, 0);
  EXPECT_THAT(Update(check), HasSubstr("shard/0 is not in sync"));
  SetReplicas({.node = 4, .ready = true}, 0);
  EXPECT_THAT(Update(check), HasSubstr("shard/0 has no vote"));
  SetReplicas({.node = 4, .voter = true, .ready = true}, 0);
  for (auto& [shard, group] : snapshot_.map.groups) {
    EXPECT_THAT(Update(check), HasSubstr(ShardName(shard) + " still lists this node's previous data directory"));
    group = UnmovedGroup(shard, group.target);
  }
  snapshot_.newer_map_exists = true;
  EXPECT_THAT(Update(check), HasSubstr("not current"));
  snapshot_.newer_map_exists = false;
  EXPECT_EQ(Update(check), "");
}

TEST_F(SyncCheckTest, EachReplicaNeedsToBeInSyncOnlyOnce) {
  snapshot_.shards[1]->copies[0].ready = false;
  EXPECT_EQ(Update(n1_), "shard/1 is not in sync on this node");
  SetReplicas({.node = 1, .voter = true}, 0);
  snapshot_.shards[1]->copies[0].ready = true;
  EXPECT_EQ(Update(n1_), "");
  snapshot_ = Settled(3);
  snapshot_.newer_map_exists = true;
  EXPECT_EQ(Update(n1_), "");
}

TEST_F(SyncCheckTest, ALiveNodeMustHaveAnsweredButADeadOneNeedNot) {
  snapshot_.conditions.liveness[3] = Liveness::kDown;
  SetReplicas({.node = 3, .voter = true}, 2);
  EXPECT_THAT(Update(n1_), HasSubstr("has not reached 1 live node;"));
  // Its previous run does not count for a node that has restarted, since that may have moved it.
  ++generation_;
  snapshot_.conditions.liveness[2] = Liveness::kDown;
  EXPECT_THAT(Update(n1_), HasSubstr("has not reached 2 live nodes;"));
  snapshot_.conditions.liveness[2] = Liveness::kUp;
  alive_ = {1, 2};
  EXPECT_EQ(Update(n1_), "");
}

TEST_F(SyncCheckTest, AShardWithoutALeaderIsSkippedAfterAWhileButOnlyByAVoter) {
  AddNode(snapshot_, "n4");
  snapshot_.map.groups[2].target.push_back(MakeReplicaId(4, 2));
  snapshot_.shards[2].reset();
  SyncCheck n4("id4");
  for (SyncCheck* check : {&n1_, &n4}) EXPECT_EQ(Update(*check), "shard/2 has no leader");
  now_ = now_ + SyncCheck::kLeaderPatience;
  EXPECT_EQ(Update(n1_), "");
  EXPECT_EQ(Update(n4), "shard/2 has no leader");
}

TEST_F(SyncCheckTest, AStandbyNeedsNoVote) {
  snapshot_ = Settled(1);
  AddNode(snapshot_, "n2");
  alive_ = {1, 2};
  snapshot_.map.groups[0].standby = MakeReplicaId(2, 2);
  snapshot_.shards[0]->copies.push_back({.node = 2});
  SyncCheck check("id2");
  EXPECT_EQ(Update(check), "shard/0 is not in sync on this node");
  snapshot_.shards[0]->copies[1].ready = true;
  EXPECT_EQ(Update(check), "");
}

TEST_F(SyncCheckTest, AnApplicationNodeNeitherWaitsNorIsWaitedFor) {
  AddNode(snapshot_, "app");
  snapshot_.map.nodes[3].storage = false;
  snapshot_.conditions.liveness[4] = Liveness::kDown;
  alive_ = {1, 2, 3, 4};
  SyncCheck app("id4");
  for (SyncCheck* check : {&app, &n1_}) check->SkipIfApplicationNode(snapshot_.map);
  EXPECT_TRUE(app.synced());
  EXPECT_FALSE(n1_.synced());
  EXPECT_EQ(Update(n1_), "");
}

}  // namespace
}  // namespace troupe
