#include "kvstore/placement/legacy_planner.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/placement/replacement.h"

namespace troupe {
namespace {

using testing::ElementsAre;

const LiveNode kOne{"id1", "n1"}, kTwo{"id2", "n2"}, kThree{"id3", "n3"}, kFour{"id4", "n4"};

std::vector<uint32_t> NodesOf(const ClusterMap& map, ShardId shard) {
  std::vector<uint32_t> nodes;
  for (raft::ReplicaId copy : map.groups.at(shard).target) nodes.push_back(NodeOf(copy));
  return nodes;
}

// A group whose voters are on these nodes, and in sync.
ShardState VotersOn(const std::vector<uint32_t>& nodes) {
  ShardState group;
  for (const uint32_t node : nodes) group.copies.push_back({.node = node, .voter = true, .ready = true});
  return group;
}

TEST(LegacyPlannerTest, TwoNodesHaveOneCopyAndThreeHaveThree) {
  ClusterMap map = LegacyFoundingMap(4, kOne);
  EXPECT_EQ(PlanLegacyGrowth(map, {kOne}), map);
  map = PlanLegacyGrowth(map, {kOne, kTwo});
  EXPECT_EQ(map.Find("id2")->number, 2);
  EXPECT_THAT(NodesOf(map, 3), ElementsAre(1));
  map = PlanLegacyGrowth(map, {kOne, kTwo, kThree});
  for (ShardId shard : {ShardId{0}, ShardId{3}, kMapShard}) EXPECT_THAT(NodesOf(map, shard), ElementsAre(1, 2, 3));
  EXPECT_EQ(PlanLegacyGrowth(map, {kOne, kTwo, kThree, kFour}).groups, map.groups) << "a fourth node holds nothing";
}

TEST(LegacyPlannerTest, ADeadNodeGetsNoCopyAndLosesNone) {
  ClusterMap map = PlanLegacyGrowth(LegacyFoundingMap(1, kOne), {kOne, kTwo});
  map = PlanLegacyGrowth(map, {kOne, kThree});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1)) << "two of three are alive";
  map = PlanLegacyGrowth(map, {kOne, kThree, kFour});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1, 3, 4));
  EXPECT_EQ(PlanLegacyGrowth(map, {kFour}), map);
}

TEST(LegacyPlannerTest, AWipedNodeIsAnotherOne) {
  const ClusterMap map = PlanLegacyGrowth(LegacyFoundingMap(1, kOne), {kOne, kTwo});
  const ClusterMap after = PlanLegacyGrowth(map, {kOne, {"other id", "n2"}});
  EXPECT_EQ(after.Find("other id")->number, 3);
  EXPECT_EQ(after.Find("id2")->number, 2);
}

TEST(LegacyPlannerTest, AWipedNodeTakesThePlaceOfItsFormerSelfAmongTheCopies) {
  ClusterMap map = PlanLegacyGrowth(LegacyFoundingMap(2, kOne), {kOne, kTwo, kThree});
  const LiveNode two_anew{"id2b", "n2"};
  const std::vector<LiveNode> live{kOne, kThree, two_anew};
  map = PlanReplacements(PlanLegacyGrowth(map, live), live, {VotersOn({1, 2, 3})});
  EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(map), 0), map);
  map = PlanReplacements(map, live, {VotersOn({1, 3, 4}), VotersOn({1, 2, 3})});
  EXPECT_FALSE(map.IsRemoved(*map.Find("id2"))) << "one group still counts on it";
  const ClusterMap after = PlanReplacements(map, live, {VotersOn({1, 3, 4})});
  EXPECT_FALSE(ReplacementPending(after, live));
  for (ShardId shard : {ShardId{0}, ShardId{1}, kMapShard}) EXPECT_THAT(NodesOf(after, shard), ElementsAre(1, 4, 3));
  EXPECT_TRUE(after.IsRemoved(*after.Find("id2")));
  EXPECT_FALSE(after.IsRemoved(*after.Find("id2b")));
  EXPECT_EQ(PlanLegacyGrowth(after, {kOne, kThree, two_anew}), after);
  EXPECT_EQ(PlanLegacyGrowth(after, {kOne, kThree}).groups, after.groups) << "it is only down";
}

TEST(LegacyPlannerTest, TheOnlyCopyWaitsForItsDisk) {
  const ClusterMap map = PlanLegacyGrowth(LegacyFoundingMap(1, kOne), {{"id1b", "n1"}});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1));
  EXPECT_FALSE(map.IsRemoved(*map.Find("id1")));
}

TEST(LegacyPlannerTest, NothingIsRemovedWhileAnyGroupNeedsTheOldNodeOrIsSilent) {
  const std::vector<LiveNode> live{{"id1b", "n1"}, kTwo, kThree};
  const ClusterMap map = PlanLegacyGrowth(PlanLegacyGrowth(LegacyFoundingMap(1, kOne), {kOne, kTwo, kThree}), live);
  ShardState lagging = VotersOn({1, 2, 3});
  lagging.copies.back().ready = false;
  for (const auto& group : GroupStates{VotersOn({1}), VotersOn({1, 2}), lagging, std::nullopt}) {
    EXPECT_EQ(PlanReplacements(map, live, {VotersOn({1, 2, 3}), group}), map);
  }
}

TEST(LegacyPlannerTest, ADisplacedNodeReturnsUnderItsOldReplicaId) {
  const std::vector<LiveNode> original{kOne, kTwo, kThree}, wiped{kOne, {"id2b", "n2"}, kThree};
  const ClusterMap before = PlanLegacyGrowth(LegacyFoundingMap(1, kOne), original);
  ClusterMap map = PlanReplacements(PlanLegacyGrowth(before, wiped), wiped, {VotersOn({1, 2, 3})});
  ASSERT_NE(map.groups, before.groups);
  map.epoch = 9;
  EXPECT_EQ(PlanReplacements(map, original, {VotersOn({1, 2, 3}), VotersOn({1, 3, 4})}).groups, before.groups);
}

TEST(ClusterMapTest, ComesBackFromItsRow) {
  ClusterMap map = PlanLegacyGrowth(LegacyFoundingMap(4, kOne), {kOne, kTwo, kThree});
  map.epoch = 7;
  EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(map), 7), map);
  EXPECT_FALSE(DecodeClusterMap("\x02", 7).ok());
  EXPECT_FALSE(DecodeClusterMap("", 7).ok());
}

}  // namespace
}  // namespace troupe
