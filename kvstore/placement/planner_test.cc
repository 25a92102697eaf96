// Drives the pure functions as the controller does, with shards that finish every move at once.
#include "kvstore/placement/planner.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/placement/local_plan.h"
#include "kvstore/placement/map_events.h"
#include "kvstore/placement/operator_changes.h"
#include "kvstore/placement/reconcile.h"
#include "kvstore/placement/split_orders.h"
#include "kvstore/placement/split_policy.h"

namespace troupe {
namespace {

using absl::Minutes;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class PlannerTest : public testing::Test {
 protected:
  void Create(int nodes, uint32_t replicas = 3, int zones = 0, ShardId shards = 64) {
    zones_ = zones;
    observed_ = {};
    map_ = FoundingMap({shards, replicas}, Add("n1"));
    map_.epoch = 1;
    Join(nodes - 1);
    Settle();
  }

  NodeProfile Add(const std::string& name, bool storage = true) {
    std::erase_if(observed_.members, [&](const swim::Member& member) { return member.node.name == name; });
    const std::string zone = zones_ == 0 ? "" : absl::StrCat("z", observed_.members.size() % zones_);
    observed_.members.emplace_back();
    observed_.members.back().node.name = name;
    observed_.members.back().node.id = absl::StrCat("id", ++ids_);
    return {observed_.members.back().node.id, name, zone, storage};
  }
  void Join(int nodes) {
    for (int i = 0; i < nodes; ++i) AdmitNodes(map_, {Add(absl::StrCat("n", map_.last_node_number + 1))});
  }
  void SetState(uint32_t node, swim::State state) {
    for (swim::Member& member : observed_.members) {
      if (member.node.id == map_.Find(node)->id) member.state = state, member.since = observed_.now;
    }
  }
  void Kill(uint32_t node) { SetState(node, swim::State::kDead); }
  void Wait(Duration duration) { observed_.now = observed_.now + duration; }
  NodeConditions Conditions() const { return ConditionsOf(map_, observed_); }

  // Returns whether the map has changed.
  bool Step(bool finish_moves = true) {
    std::map<ShardId, uint64_t> settled;
    for (const auto& [shard, group] : map_.groups) settled[shard] = finish_moves ? group.epoch : 0;
    ClusterMap next = map_;
    Reconcile(next, Conditions(), settled);
    if (next == map_) return false;
    ++next.epoch;
    EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(next), next.epoch), next);
    map_ = next;
    return true;
  }
  // Returns the number of replicas that were created for shards.
  size_t Settle() {
    std::set<std::pair<ShardId, raft::ReplicaId>> seen;
    const auto note = [&] {
      for (const auto& [shard, group] : map_.groups) {
        for (const raft::ReplicaId replica : group.target) {
          if (shard != kMapShard) seen.emplace(shard, replica);
        }
      }
    };
    note();
    const size_t before = seen.size();
    int steps = 0;
    for (; steps < 1000 && Step(); ++steps) note();
    EXPECT_LT(steps, 1000) << "planning does not end";
    return seen.size() - before;
  }

  std::vector<uint32_t> NodesOf(ShardId shard) const {
    std::vector<uint32_t> nodes;
    for (const raft::ReplicaId replica : map_.groups.at(shard).target) nodes.push_back(NodeOf(replica));
    return nodes;
  }
  int Replicas(uint32_t node) const {
    int count = 0;
    for (const ShardId shard : map_.shard_map().shards()) count += std::ranges::count(NodesOf(shard), node) > 0;
    return count;
  }
  int Leaders(uint32_t node) const {
    int count = 0;
    for (const ShardId shard : map_.shard_map().shards()) count += NodeOf(map_.groups.at(shard).leader) == node;
    return count;
  }
  void ExpectBalanced() const {
    std::set<int> replicas, leaders;
    for (const ClusterMap::Node& node : map_.nodes) {
      if (!node.Stores() || !Conditions().IsUp(node.number)) continue;
      replicas.insert(Replicas(node.number));
      leaders.insert(Leaders(node.number));
    }
    EXPECT_LE(*replicas.rbegin() - *replicas.begin(), 1);
    EXPECT_LE(*leaders.rbegin() - *leaders.begin(), 2);
  }

  ClusterMap map_;
  NodeObservations observed_;
  int zones_ = 0;
  int ids_ = 0;
};

// Each node reports the replicas that are confirmed there.
class DiskPlannerTest : public PlannerTest {
 protected:
  void Report() {
    for (const auto& [node, capacity] : capacities_) {
      NodeSpace space{.spare_bytes = capacity, .capacity_bytes = static_cast<uint64_t>(capacity)};
      for (const auto& [shard, bytes] : sizes_) {
        if (std::ranges::count(map_.groups.at(shard).members, node, NodeOf) == 0) continue;
        space.replicas[shard] = {.bytes = bytes};
        *space.spare_bytes -= static_cast<int64_t>(bytes);
      }
      observed_.full_disks.erase(node);
      if (space.spare_bytes < 0) observed_.full_disks.insert(node);
      observed_.space[node] = std::make_shared<const NodeSpace>(space);
    }
  }
  // Returns the number of maps that it took. No disk that was not full may become so.
  int SettleDisks() {
    Report();
    const std::set<uint32_t> full = observed_.full_disks;
    int steps = 0;
    for (; steps < 1000 && Step(); ++steps) {
      Report();
      EXPECT_THAT(observed_.full_disks, testing::IsSubsetOf(full));
    }
    EXPECT_LT(steps, 1000) << "planning does not end";
    return steps;
  }

  std::map<uint32_t, int64_t> capacities_;
  std::map<ShardId, uint64_t> sizes_;
};

TEST_F(DiskPlannerTest, ANodeThatIsTooSmallGetsNothingAndIsNamed) {
  Create(3, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  sizes_ = {{0, 400}, {1, 400}, {2, 400}};
  capacities_ = {{1, 9000}, {2, 9000}, {3, 9000}, {4, 450}};
  Join(1);
  SettleDisks();
  EXPECT_EQ(Replicas(4), 0);
  const std::vector<SpaceShortage> shortages = MoveShortages(map_, Conditions());
  ASSERT_FALSE(shortages.empty());
  EXPECT_EQ(shortages[0], (SpaceShortage{shortages[0].shard, 4, 667, 217}));
  capacities_[4] += 216;
  SettleDisks();
  EXPECT_EQ(Replicas(4), 0);
  capacities_[4] += 1;
  SettleDisks();
  EXPECT_EQ(Replicas(4), 1) << "the missing bytes are exactly what it takes";
}

TEST_F(DiskPlannerTest, ADiskThatFillsForAMomentKeepsItsReplicas) {
  Create(4, /*replicas=*/3, /*zones=*/0, /*shards=*/4);
  for (ShardId shard = 0; shard < 4; ++shard) sizes_[shard] = 100;
  capacities_ = {{1, 600}, {2, 600}, {3, 600}, {4, 600}};
  SettleDisks();
  const auto moves_with = [&](int64_t spare, uint64_t capacity) {
    NodeSpace space = *observed_.space.at(1);
    space.spare_bytes = spare;
    space.capacity_bytes = capacity;
    observed_.space[1] = std::make_shared<const NodeSpace>(space);
    observed_.full_disks = {1};
    return PlanMoves(map_, Conditions()).size();
  };
  EXPECT_EQ(moves_with(/*spare=*/-10, /*capacity=*/600), 0);
  EXPECT_EQ(moves_with(/*spare=*/-10, /*capacity=*/290), 1);
}

TEST_F(DiskPlannerTest, AReplicaThatCannotFitDoesNotBlockTheRepairOfASmallerOne) {
  Create(4, /*replicas=*/3, /*zones=*/0, /*shards=*/4);
  ShardId small = 0;
  while (std::ranges::count(NodesOf(small), 4) > 0) ++small;
  const ShardId large = (small + 1) % 4;
  sizes_ = {{small, 100}, {large, 1000}};
  capacities_ = {{1, 9000}, {2, 9000}, {3, 9000}};
  Report();
  observed_.space[4] = std::make_shared<const NodeSpace>(NodeSpace{
      .spare_bytes = 1000, .capacity_bytes = 1000, .waiting = {{.shard = large, .bytes = 1250, .missing_bytes = 250}}});
  Kill(3);
  Wait(Minutes(60));
  const auto repairs_small = [&](const auto& move) { return move.shard == small && move.to == 4; };
  EXPECT_TRUE(std::ranges::any_of(PlanMoves(map_, Conditions()), repairs_small));
}

TEST_F(DiskPlannerTest, AMoveThatItsShardCannotCommitDoesNotBlockTheRepairOfAnother) {
  Create(3, /*replicas=*/3, /*zones=*/0, /*shards=*/2);
  Join(1);
  sizes_ = {{0, 600}, {1, 400}};
  capacities_ = {{1, 9000}, {2, 9000}, {3, 9000}, {4, 900}};
  Report();
  // Shard 0 is moving from node 3 to node 4. But node 3 is lost, and node 2 has no space to catch up.
  ClusterMap::Group& stuck = map_.groups.at(0);
  stuck.leaving = {stuck.ReplicaOn(3)};
  std::ranges::replace(stuck.target, stuck.leaving.front(), map_.NewReplicaId(4));
  observed_.space[2] = std::make_shared<const NodeSpace>(
      NodeSpace{.spare_bytes = 0, .capacity_bytes = 900, .waiting = {{.bytes = 750, .missing_bytes = 750}}});
  Kill(3);
  Wait(Minutes(60));
  const auto repairs_other = [](const auto& move) { return move.shard == 1 && move.to == 4; };
  EXPECT_TRUE(std::ranges::any_of(PlanMoves(map_, Conditions()), repairs_other));
}

TEST_F(DiskPlannerTest, AMuchFullerDiskGivesUpItsLargestReplica) {
  Create(4, /*replicas=*/1, /*zones=*/0, /*shards=*/8);
  for (ShardId shard = 0; shard < 8; ++shard) sizes_[shard] = 100;
  const uint32_t small = NodesOf(5)[0];
  sizes_[5] = 700;
  capacities_ = {{1, 5000}, {2, 5000}, {3, 5000}, {4, 5000}};
  capacities_[small] = 1000;
  Report();
  EXPECT_THAT(PlanMoves(map_, Conditions()).front(),
              testing::FieldsAre(5, small, testing::_, ReplicaMove::Reason::kDiskSpace));
  SettleDisks();
  EXPECT_NE(NodesOf(5)[0], small);
}

TEST_F(DiskPlannerTest, ReplicasDoNotMoveBackAndForthAsSizesVary) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Create(6, /*replicas=*/3, /*zones=*/static_cast<int>(random.Below(4)), /*shards=*/12);
    std::map<ShardId, uint64_t> usual;
    for (ShardId shard = 0; shard < 12; ++shard)
      usual[shard] = 1000 + random.Below(random.PerMille(300) ? 30'000 : 3000);
    for (uint32_t node = 1; node <= 6; ++node) capacities_[node] = 20'000 + static_cast<int64_t>(random.Below(80'000));
    // Sizes keep varying by 2% either way. A threshold may be crossed once, but no replica may return to a node.
    std::map<ShardId, std::set<uint32_t>> left;
    for (int round = 0; round < 20; ++round) {
      for (const auto& [shard, bytes] : usual) sizes_[shard] = bytes * (980 + random.Below(41)) / 1000;
      const ClusterMap before = map_;
      SettleDisks();
      for (const auto& [shard, bytes] : usual) {
        for (const uint32_t node : NodesOf(shard)) EXPECT_FALSE(left[shard].contains(node)) << shard << " in " << round;
        for (const raft::ReplicaId replica : before.groups.at(shard).target) {
          if (round > 0 && map_.groups.at(shard).ReplicaOn(NodeOf(replica)) == raft::kNobody)
            left[shard].insert(NodeOf(replica));
        }
      }
    }
  }
}

TEST_F(DiskPlannerTest, ASplitIsOrderedWhenItFitsAndWithdrawnThroughItsShard) {
  Create(3, /*replicas=*/3, /*zones=*/0, /*shards=*/1);
  sizes_ = {{0, 400}};
  capacities_ = {{1, 9000}, {2, 9000}, {3, 899}};
  const auto advance = [&](uint32_t reported_attempt) {
    Report();
    AdvanceSplitOrder(map_, Conditions(), reported_attempt);
    return SplitOrderOf(map_, 0);
  };
  ASSERT_TRUE(SetWantedShards(map_, 2).ok());
  EXPECT_EQ(advance(0), split::SplitOrder::kNone);
  EXPECT_THAT(SplitShortages(map_, Conditions()), ElementsAre(SpaceShortage{0, 3, 500, 1}));
  capacities_[3] = 900;
  EXPECT_EQ(advance(0), split::SplitOrder::kWanted);
  observed_.split_lacks_space = {2};
  EXPECT_EQ(advance(0), split::SplitOrder::kWithdrawing);
  EXPECT_EQ(advance(1), split::SplitOrder::kNone);
  observed_.split_lacks_space = {};
  EXPECT_EQ(advance(1), split::SplitOrder::kWanted);
  ASSERT_TRUE(SetWantedShards(map_, 1).ok());
  EXPECT_EQ(advance(1), split::SplitOrder::kWithdrawing);
  PublishSplit(map_);  // the seal came first
  EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(map_), map_.epoch), map_);
  EXPECT_EQ(map_.SplittingShard(), std::nullopt);
}

TEST_F(PlannerTest, AStandbyStaysWhileItsNodeOrItsVoterIsDown) {
  Create(2);
  const ClusterMap before = map_;
  for (const uint32_t node : {1, 2}) {
    Kill(node);
    Wait(Minutes(10));
    Settle();
    EXPECT_EQ(map_.groups, before.groups);
    SetState(node, swim::State::kAlive);
  }
}

TEST_F(PlannerTest, AStandbyLeavesThroughItsGroupBeforeAnotherIsPlaced) {
  Create(2);
  const raft::ReplicaId first = map_.groups.at(0).standby;
  AdmitNodes(map_, {Add("n2")});
  Step();
  EXPECT_THAT(map_.groups.at(0).leaving, ElementsAre(first));
  EXPECT_EQ(map_.groups.at(0).standby, raft::kNobody);
  Settle();
  EXPECT_EQ(NodeOf(map_.groups.at(0).standby), 3);
  EXPECT_TRUE(map_.Find(2)->removed());
  ASSERT_TRUE(Decommission(map_, Conditions(), "n2").ok());
  Settle();
  EXPECT_TRUE(map_.Find(3)->removed());
}

TEST_F(PlannerTest, StandbysNeedTheirClusterVersionAndAReplicationFactorAboveOne) {
  Create(2, /*replicas=*/1);
  EXPECT_EQ(map_.groups.at(0).standby, raft::kNobody);
  Create(1);
  map_.version = kStandbyVersion - 1;
  Join(1);
  Settle();
  EXPECT_FALSE(map_.HasReplicas(*map_.Find(2)));
  RaiseVersion(map_, kStandbyVersion);
  Settle();
  EXPECT_EQ(NodeOf(map_.groups.at(0).standby), 2);
}

TEST_F(PlannerTest, TheSecondNodeHasStandbysWhichVoteOnceThereIsAThird) {
  Create(2);
  EXPECT_EQ(Replicas(2), 0);
  for (ShardId shard = 0; shard < 64; ++shard) EXPECT_EQ(NodeOf(map_.groups.at(shard).standby), 2);
  const raft::ReplicaId standby = map_.groups.at(0).standby;
  Join(1);
  Step();
  EXPECT_EQ(Replicas(2), 64) << "all shards grow at once";
  EXPECT_THAT(map_.groups.at(0).target, testing::Contains(standby)) << "it keeps its data";
  EXPECT_EQ(map_.groups.at(0).standby, raft::kNobody);
  EXPECT_THAT(NodesOf(kMapShard), UnorderedElementsAre(1, 2, 3));
  Settle();
  ExpectBalanced();
}

TEST_F(PlannerTest, ShardsAreBalancedAfterEverySplit) {
  Create(7, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  ASSERT_EQ(SetWantedShards(map_, 24), absl::OkStatus());
  for (ShardId parent = 0; parent < 21; ++parent) {
    AdvanceSplitOrder(map_, Conditions(), /*reported_attempt=*/0);
    ASSERT_EQ(map_.SplittingShard(), parent);
    PublishSplit(map_);
    Settle();
    ExpectBalanced();
  }
  EXPECT_EQ(map_.SplittingShard(), std::nullopt);
  EXPECT_EQ(map_.shard_map(), ShardMap::Founding(3).WithSize(24));
}

TEST_F(PlannerTest, ThePolicyGivesEachOf200NodesAShardToLead) {
  Create(3, /*replicas=*/3, /*zones=*/0, InitialShards(3));
  // The last size before each doubling has the fewest shards per node.
  for (const int nodes : {4, 5, 6, 7, 11, 12, 13, 23, 24, 48, 96, 192, 200}) {
    SCOPED_TRACE(nodes);
    Join(nodes - static_cast<int>(map_.nodes.size()));
    Settle();
    const int planned = ShardsForCluster(map_.shard_map(), {.storage_nodes = nodes});
    while (map_.shards() < planned) PublishSplit(map_);
    Settle();
    ExpectBalanced();
    EXPECT_LT(map_.shards(), 4 * nodes);
    for (const ClusterMap::Node& node : map_.nodes) {
      EXPECT_GE(Leaders(node.number), 1) << node.name;
      EXPECT_LE(Leaders(node.number), 1.5 * map_.shards() / nodes) << node.name;
    }
  }
  EXPECT_EQ(map_.shards(), 768);
}

TEST_F(PlannerTest, ARestorePlansNoMoreShardsThanItsSourceHad) {
  Create(1, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  map_.auto_split = true;
  for (const auto& [source, planned] : {std::pair{1, 3}, {3, 3}, {5, 3}, {6, 6}, {13, 12}, {64, 48}}) {
    PlanForBytes(map_, uint64_t{100} << 30, source);
    EXPECT_EQ(map_.ShardsPlanned(), planned) << "from " << source << " shards";
  }
}

TEST_F(PlannerTest, ARestorePlansTheSplitsThatItsDataNeedsAndTheyAreOrderedOneByOne) {
  Create(1, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  PublishSplit(map_);
  map_.auto_split = true;
  PlanForBytes(map_, 1000);
  EXPECT_EQ(map_.ShardsPlanned(), 4);
  PlanForBytes(map_, 1 << 30);
  EXPECT_EQ(map_.ShardsPlanned(), 6);
  EXPECT_EQ(map_.ShardsWanted(), 4);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(OrderPlannedSplit(map_), absl::OkStatus());
  EXPECT_EQ(map_.ShardsWanted(), 5);
}

TEST_F(PlannerTest, BalancingSparesTheShardThatSplits) {
  Create(3, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  ASSERT_EQ(SetWantedShards(map_, 4), absl::OkStatus());
  AdvanceSplitOrder(map_, Conditions(), /*reported_attempt=*/0);
  Join(1);
  EXPECT_EQ(Settle(), 2U);
  EXPECT_THAT(NodesOf(0), UnorderedElementsAre(1, 2, 3));
}

TEST_F(PlannerTest, AMoveContinuesInBothChildrenAndEachConfirmsItsOwn) {
  Create(3, /*replicas=*/3, /*zones=*/0, /*shards=*/1);
  Join(1);
  ASSERT_EQ(SetWantedShards(map_, 2), absl::OkStatus());
  ASSERT_TRUE(Decommission(map_, Conditions(), "n3").ok());
  Step(/*finish_moves=*/false);
  const ClusterMap before = map_;
  const ClusterMap::Group& parent = before.groups.at(0);
  EXPECT_EQ(before.GroupFor(2), &parent);
  Reconcile(map_, Conditions(), {{1, parent.epoch}});
  PublishSplit(map_);
  EXPECT_EQ(map_.GroupFor(0), nullptr);
  EXPECT_EQ(map_.GroupFor(kShardIdLimit), nullptr);
  EXPECT_EQ(DescribeMapChange(before, map_).at(0).text, "has split into shard/1 and shard/2");
  Reconcile(map_, Conditions(), {{0, parent.epoch}, {1, parent.epoch}});
  EXPECT_FALSE(map_.groups.at(1).Moving());
  EXPECT_TRUE(map_.groups.at(2).Moving());
}

TEST_F(PlannerTest, ARefusedShardCountChangesNothing) {
  Create(1, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  const auto refusal = [&](uint32_t shards) {
    const ClusterMap before = map_;
    const absl::Status status = SetWantedShards(map_, shards);
    EXPECT_EQ(map_, before);
    return std::string(status.message());
  };
  EXPECT_THAT(refusal(2), HasSubstr("cannot be merged"));
  EXPECT_THAT(refusal(769), HasSubstr("at most 768"));
  EXPECT_EQ(refusal(3), "");
  EXPECT_EQ(SetWantedShards(map_, 768), absl::OkStatus());
  EXPECT_EQ(SetWantedShards(map_, 4), absl::OkStatus());
}

TEST_F(PlannerTest, AMapWhoseCountsContradictItsGroupsIsDamaged) {
  Create(1, /*replicas=*/3, /*zones=*/0, /*shards=*/3);
  PublishSplit(map_);
  ASSERT_TRUE(DecodeClusterMap(EncodeClusterMap(map_), 1).ok());
  for (const auto& [founding, wanted] : {std::pair{0, 0}, {0, 4}, {-1, 4}, {2, 4}, {5, 5}, {3, 3}, {3, 769}}) {
    map_.founding_shards = founding;
    map_.wanted_shards = wanted;
    EXPECT_TRUE(absl::IsDataLoss(DecodeClusterMap(EncodeClusterMap(map_), 1).status())) << founding << " " << wanted;
  }
}

TEST_F(PlannerTest, AJoinMovesNoMoreThanTheNewNodesShare) {
  Create(3);
  for (uint32_t node = 4; node <= 12; ++node) {
    Join(1);
    const size_t moved = Settle();
    EXPECT_EQ(moved, Replicas(node));
    EXPECT_EQ(moved, 192 / node);
    EXPECT_EQ(NodesOf(kMapShard).size(), node < 5 ? 3 : 5);
    ExpectBalanced();
  }
}

TEST_F(PlannerTest, EachNodeTakesPartInTwoMovesAtOnce) {
  Create(3);
  Join(1);
  Step(/*finish_moves=*/false);
  EXPECT_EQ(RunningMoves(map_, Conditions()).size(), 2);
  EXPECT_FALSE(Step(/*finish_moves=*/false));
}

TEST_F(PlannerTest, ASourceKeepsItsReplicaUntilThePresentTargetIsConfirmed) {
  Create(3);
  Join(1);
  Step();
  const ReplicaMove move = RunningMoves(map_, Conditions()).front();
  const ClusterMap::Group& group = map_.groups.at(move.shard);
  const ReplicasByShard source{{move.shard, group.ReplicaOn(move.from)}};
  Reconcile(map_, Conditions(), {{move.shard, group.epoch - 1}});
  EXPECT_THAT(PlanLocalReplicas(map_, move.from, source, {}).erase, IsEmpty());
  Reconcile(map_, Conditions(), {{move.shard, group.epoch}});
  EXPECT_THAT(PlanLocalReplicas(map_, move.from, source, {}).erase, ElementsAre(move.shard));
}

TEST_F(PlannerTest, AnOldMapNeitherRecreatesNorErasesAReplica) {
  Create(3);
  Join(1);
  const ClusterMap old = map_;
  Step();
  const ReplicaMove move = RunningMoves(map_, Conditions()).front();
  const ClusterMap::Group& group = map_.groups.at(move.shard);
  const ReplicasByShard erased{{move.shard, group.ReplicaOn(move.from)}};
  EXPECT_TRUE(PlanLocalReplicas(old, move.from, {}, {}).create.contains(move.shard));
  EXPECT_FALSE(PlanLocalReplicas(old, move.from, {}, erased).create.contains(move.shard));
  EXPECT_THAT(PlanLocalReplicas(old, move.to, {{move.shard, group.ReplicaOn(move.to)}}, {}).erase, IsEmpty());
}

TEST_F(PlannerTest, AMoveToADeadNodeIsCancelledAndItsSourceKeepsItsId) {
  Create(3);
  const ClusterMap before = map_;
  Join(1);
  Step();
  const ShardId shard = RunningMoves(map_, Conditions()).front().shard;
  Kill(4);
  Wait(absl::Seconds(10));
  Step(/*finish_moves=*/false);
  EXPECT_THAT(map_.groups.at(shard).target, testing::UnorderedElementsAreArray(before.groups.at(shard).target));
  EXPECT_TRUE(map_.HasReplicas(*map_.Find(4))) << "it may have become a voter";
  EXPECT_EQ(Settle(), 0);
  EXPECT_FALSE(map_.HasReplicas(*map_.Find(4)));
}

TEST_F(PlannerTest, ADeadNodeIsReplacedAfterTheTimeoutAndMayReturn) {
  Create(5);
  Kill(2);
  Wait(Minutes(4));
  EXPECT_FALSE(Step());
  observed_.watching_since = observed_.now;
  Wait(Minutes(4));
  EXPECT_FALSE(Step()) << "a new map leader restarts the timer";
  Wait(Minutes(1));
  observed_.heard = {2};
  EXPECT_FALSE(Step()) << "its heartbeats still arrive";
  observed_.heard = {};
  Settle();
  EXPECT_FALSE(map_.HasReplicas(*map_.Find(2)));
  ExpectBalanced();
  SetState(2, swim::State::kAlive);
  Settle();
  EXPECT_EQ(Replicas(2), 38);
}

TEST_F(PlannerTest, NothingIsReplacedInAMassFailure) {
  Create(9);
  for (const uint32_t node : {6, 7, 8, 9}) Kill(node);
  Wait(Minutes(10));
  EXPECT_TRUE(Conditions().mass_failure);
  EXPECT_EQ(Settle(), 0);
  SetState(6, swim::State::kAlive);
  EXPECT_GT(Settle(), 0);
}

TEST_F(PlannerTest, ALostShardIsNotRecreated) {
  Create(4, /*replicas=*/1);
  Kill(4);
  Wait(Minutes(10));
  EXPECT_EQ(Settle(), 0);
  EXPECT_EQ(Replicas(4), 16);
  EXPECT_THAT(std::string(Decommission(map_, Conditions(), "n4").status().message()), HasSubstr("recover"));
}

TEST_F(PlannerTest, ANewDirectoryGetsNothingWhileAShardNeedsTheOldOne) {
  Create(3, /*replicas=*/1);
  AdmitNodes(map_, {Add("n3")});
  Settle();
  EXPECT_FALSE(map_.HasReplicas(*map_.Find(4)));
}

TEST_F(PlannerTest, ARemovedDirectoryThatIsStartedAgainDoesNotEvictItsSuccessor) {
  Create(4);
  AdmitNodes(map_, {Add("n2")});
  Settle();
  observed_.members.back().node.id = map_.Find(2)->id;
  EXPECT_EQ(Settle(), 0);
}

TEST_F(PlannerTest, TheMapGroupStaysReplicatedWhenANodeTurnsItsStorageOff) {
  Create(3);
  AdmitNodes(map_, {{map_.Find(3)->id, "n3", "", /*storage=*/false}});
  Settle();
  EXPECT_EQ(NodesOf(kMapShard).size(), 3);
}

TEST_F(PlannerTest, ANewClusterAwaitsItsStorageNodesAndTheirReplicas) {
  map_ = FoundingMap({.shards = 4, .awaited_nodes = 3}, Add("n1"));
  Join(1);
  AdmitNodes(map_, {Add("app", /*storage=*/false)});
  Settle();
  Join(1);
  Step();
  EXPECT_EQ(map_.awaited_nodes, 3);
  Settle();
  EXPECT_EQ(map_.awaited_nodes, 0);
}

TEST_F(PlannerTest, ANewDirectoryReplacesTheOldOneAtOnceWhichIsRemovedLast) {
  Create(3);
  AdmitNodes(map_, {Add("n2")});
  while (Step()) EXPECT_TRUE(!map_.Find(2)->removed() || !map_.HasReplicas(*map_.Find(2)));
  EXPECT_TRUE(map_.Find(2)->removed());
  EXPECT_EQ(Replicas(4), 64);
  EXPECT_THAT(NodesOf(kMapShard), UnorderedElementsAre(1, 3, 4));
}

TEST_F(PlannerTest, DecommissionNeedsEnoughOtherNodesAndGoesOnWhilePaused) {
  Create(3);
  EXPECT_TRUE(absl::IsFailedPrecondition(Decommission(map_, Conditions(), "n1").status()));
  EXPECT_TRUE(absl::IsNotFound(Decommission(map_, Conditions(), "n9").status()));
  map_.paused = true;
  Join(1);
  EXPECT_EQ(Settle(), 0);
  ASSERT_TRUE(Decommission(map_, Conditions(), "n1").ok());
  EXPECT_FALSE(Decommission(map_, Conditions(), "n2").ok());
  EXPECT_EQ(Settle(), 64);
  EXPECT_TRUE(map_.Find(1)->removed());
  EXPECT_EQ(*Decommission(map_, Conditions(), "n1"), map_.Find(1)->id);
  EXPECT_FALSE(CancelDecommission(map_, "n1").ok());
}

TEST_F(PlannerTest, DrainMovesOnlyLeadersAndIsReversible) {
  Create(5);
  const ClusterMap before = map_;
  ASSERT_TRUE(SetDraining(map_, "n3", true).ok());
  EXPECT_THAT(DescribeMapChange(before, map_), ElementsAre(testing::Field(&NodeEvent::subject, "node n3")));
  EXPECT_EQ(Settle(), 0);
  EXPECT_EQ(Leaders(3), 0);
  ASSERT_TRUE(SetDraining(map_, "n3", false).ok());
  EXPECT_EQ(Settle(), 0);
  ExpectBalanced();
}

TEST_F(PlannerTest, TheReplicationFactorIsReachedAsNodesArriveAndCanBeLowered) {
  Create(4, /*replicas=*/5);
  EXPECT_EQ(NodesOf(0).size(), 3);
  Join(2);
  for (const uint32_t replicas : {5, 1, 3}) {
    ASSERT_TRUE(SetReplicationFactor(map_, replicas).ok());
    Settle();
    for (ShardId shard = 0; shard < 64; ++shard) EXPECT_EQ(NodesOf(shard).size(), replicas);
    EXPECT_EQ(NodesOf(kMapShard).size(), 5);
    ExpectBalanced();
  }
  EXPECT_TRUE(absl::IsInvalidArgument(SetReplicationFactor(map_, 2)));
}

TEST_F(PlannerTest, NoZoneHoldsAQuorumOnceThereAreThree) {
  for (const uint32_t replicas : {3, 5}) {
    Create(6, replicas, /*zones=*/2);
    for (const char* name : {"c1", "c2"}) {
      NodeProfile profile = Add(name);
      profile.zone = "third";
      AdmitNodes(map_, {profile});
    }
    Settle();
    for (const auto& [shard, group] : map_.groups) {
      std::map<std::string, size_t> in_zone;
      for (const uint32_t node : NodesOf(shard)) EXPECT_LE(++in_zone[map_.Find(node)->zone], group.target.size() / 2);
    }
  }
}

TEST_F(PlannerTest, ApplicationNodesAndFullDisksGetNothing) {
  Create(3);
  AdmitNodes(map_, {Add("app", /*storage=*/false)});
  Join(1);
  observed_.full_disks = {5};
  EXPECT_EQ(Settle(), 0);
  Kill(4);
  Wait(Minutes(5));
  Settle();
  EXPECT_EQ(map_.Find(4), nullptr);
  Join(1);
  EXPECT_EQ(map_.nodes.back().number, 6) << "numbers are not given again";
}

TEST_F(PlannerTest, RandomOperationsAlwaysEndBalanced) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Create(3, 3, /*zones=*/0, /*shards=*/static_cast<ShardId>(1 + random.Below(40)));
    for (int i = 0; i < 40; ++i) {
      const std::string name = absl::StrCat("n", 1 + random.Below(map_.last_node_number));
      const uint64_t action = random.Below(8);
      if (action == 0) Join(1);
      if (action == 1) Decommission(map_, Conditions(), name).IgnoreError();
      if (action == 2) CancelDecommission(map_, name).IgnoreError();
      if (action == 3) SetReplicationFactor(map_, 1 + 2 * static_cast<uint32_t>(random.Below(3))).IgnoreError();
      Step(random.PerMille(500));
    }
    Join(5);
    Settle();
    ExpectBalanced();
    for (int shard = 0; shard < map_.shards(); ++shard) {
      const std::vector<uint32_t> nodes = NodesOf(shard);
      EXPECT_EQ(std::set(nodes.begin(), nodes.end()).size(), map_.replication_factor);
    }
  }
}

TEST_F(PlannerTest, RaisingAMapOfVersion5ConfirmsEveryGroup) {
  map_ = {.epoch = 2, .version = kOldestClusterVersion};
  for (uint32_t number = 1; number <= 4; ++number) {
    const std::string name = absl::StrCat("n", number);
    map_.nodes.push_back({number, Add(name).id, name});
  }
  const std::vector<raft::ReplicaId> first_three = {MakeReplicaId(1, 1), MakeReplicaId(2, 3), MakeReplicaId(3, 3)};
  for (ShardId shard = 0; shard < 64; ++shard) map_.groups[shard] = UnmovedGroup(shard, first_three);
  map_.groups[kMapShard] = UnmovedGroup(kMapShard, first_three);
  RaiseVersion(map_, kOldestServingVersion);
  EXPECT_TRUE(map_.groups.at(7).Moving());
  observed_.full_disks = {1};
  for (const ReplicaMove& move : PlanMoves(map_, Conditions())) EXPECT_EQ(move.reason, ReplicaMove::Reason::kBalance);
  observed_.full_disks = {};
  EXPECT_EQ(Settle(), 48);
}

TEST_F(PlannerTest, AMapThatNamesAnUnknownNodeOrLacksAShardIsRejected) {
  Create(3);
  ClusterMap unknown_node = map_, gap = map_;
  unknown_node.groups.at(3).leaving.push_back(MakeReplicaId(9, 1));
  gap.groups.erase(3);
  for (const ClusterMap& map : {unknown_node, gap}) EXPECT_FALSE(DecodeClusterMap(EncodeClusterMap(map), 1).ok());
}

TEST_F(PlannerTest, NodesWithoutAProfileOrWithAnOldReleaseAreNotUp) {
  Create(3);
  observed_.supported_versions = {{"id1", map_.version}, {"id2", map_.version - 1}};
  const NodeConditions conditions = Conditions();
  EXPECT_EQ(conditions.Of(1), Liveness::kUp);
  EXPECT_EQ(conditions.Of(2), Liveness::kStalled);
  EXPECT_EQ(conditions.Of(3), Liveness::kDown);
  EXPECT_FALSE(conditions.mass_failure);
}

}  // namespace
}  // namespace troupe
