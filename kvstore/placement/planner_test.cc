#include "kvstore/placement/planner.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/placement/replacement.h"

namespace troupe {
namespace {

using testing::ElementsAre;

const LiveNode kOne{"id1", "n1"}, kTwo{"id2", "n2"}, kThree{"id3", "n3"}, kFour{"id4", "n4"};

std::vector<uint32_t> NodesOf(const ClusterMap& map, ShardId shard) {
  std::vector<uint32_t> nodes;
  for (raft::ReplicaId copy : map.copies.at(shard)) nodes.push_back(NodeOf(copy));
  return nodes;
}

// A group whose voters are on these nodes, and in sync.
ShardState VotersOn(const std::vector<uint32_t>& nodes) {
  ShardState group;
  for (const uint32_t node : nodes) group.copies.push_back({.node = node, .voter = true, .ready = true});
  return group;
}

TEST(PlannerTest, TwoNodesHaveOneCopyAndThreeHaveThree) {
  ClusterMap map = FoundingMap(4, kOne);
  EXPECT_EQ(Plan(map, {kOne}), map);
  map = Plan(map, {kOne, kTwo});
  EXPECT_EQ(map.Find("id2")->number, 2);
  EXPECT_THAT(NodesOf(map, 3), ElementsAre(1));
  map = Plan(map, {kOne, kTwo, kThree});
  for (ShardId shard : {ShardId{0}, ShardId{3}, kMapShard}) EXPECT_THAT(NodesOf(map, shard), ElementsAre(1, 2, 3));
  EXPECT_EQ(Plan(map, {kOne, kTwo, kThree, kFour}).copies, map.copies) << "a fourth node holds nothing yet";
}

TEST(PlannerTest, ADeadNodeGetsNoCopyAndLosesNone) {
  ClusterMap map = Plan(FoundingMap(1, kOne), {kOne, kTwo});
  map = Plan(map, {kOne, kThree});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1)) << "two of three are alive";
  map = Plan(map, {kOne, kThree, kFour});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1, 3, 4));
  EXPECT_EQ(Plan(map, {kFour}), map);
}

TEST(PlannerTest, AWipedNodeIsAnotherOne) {
  const ClusterMap map = Plan(FoundingMap(1, kOne), {kOne, kTwo});
  const ClusterMap after = Plan(map, {kOne, {"other id", "n2"}});
  EXPECT_EQ(after.Find("other id")->number, 3);
  EXPECT_EQ(after.Find("id2")->number, 2);
}

TEST(PlannerTest, AWipedNodeTakesThePlaceOfItsFormerSelfAmongTheCopies) {
  ClusterMap map = Plan(FoundingMap(2, kOne), {kOne, kTwo, kThree});
  const LiveNode two_anew{"id2b", "n2"};
  const std::vector<LiveNode> live{kOne, kThree, two_anew};
  map = PlanReplacements(Plan(map, live), live, {VotersOn({1, 2, 3})});
  EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(map), 0), map);
  map = PlanReplacements(map, live, {VotersOn({1, 3, 4}), VotersOn({1, 2, 3})});
  EXPECT_FALSE(map.IsReplaced(*map.Find("id2"))) << "one group still counts on it";
  const ClusterMap after = PlanReplacements(map, live, {VotersOn({1, 3, 4})});
  EXPECT_FALSE(ReplacementPending(after, live));
  for (ShardId shard : {ShardId{0}, ShardId{1}, kMapShard}) EXPECT_THAT(NodesOf(after, shard), ElementsAre(1, 4, 3));
  EXPECT_TRUE(after.IsReplaced(*after.Find("id2")));
  EXPECT_FALSE(after.IsReplaced(*after.Find("id2b")));
  EXPECT_EQ(Plan(after, {kOne, kThree, two_anew}), after);
  EXPECT_EQ(Plan(after, {kOne, kThree}).copies, after.copies) << "it is only down";
}

TEST(PlannerTest, TheOnlyCopyWaitsForItsDisk) {
  const ClusterMap map = Plan(FoundingMap(1, kOne), {{"id1b", "n1"}});
  EXPECT_THAT(NodesOf(map, 0), ElementsAre(1));
  EXPECT_FALSE(map.IsReplaced(*map.Find("id1")));
}

TEST(PlannerTest, NothingIsReplacedWhileAnyGroupNeedsTheOldNodeOrIsSilent) {
  const std::vector<LiveNode> live{{"id1b", "n1"}, kTwo, kThree};
  const ClusterMap map = Plan(Plan(FoundingMap(1, kOne), {kOne, kTwo, kThree}), live);
  ShardState lagging = VotersOn({1, 2, 3});
  lagging.copies.back().ready = false;
  for (const auto& group : GroupStates{VotersOn({1}), VotersOn({1, 2}), lagging, std::nullopt}) {
    EXPECT_EQ(PlanReplacements(map, live, {VotersOn({1, 2, 3}), group}), map);
  }
}

TEST(PlannerTest, ADisplacedNodeReturnsUnderItsOldReplicaId) {
  const std::vector<LiveNode> original{kOne, kTwo, kThree}, wiped{kOne, {"id2b", "n2"}, kThree};
  const ClusterMap before = Plan(FoundingMap(1, kOne), original);
  ClusterMap map = PlanReplacements(Plan(before, wiped), wiped, {VotersOn({1, 2, 3})});
  ASSERT_NE(map.copies, before.copies);
  map.epoch = 9;
  EXPECT_EQ(PlanReplacements(map, original, {VotersOn({1, 2, 3}), VotersOn({1, 3, 4})}).copies, before.copies);
}

TEST(ClusterMapTest, ComesBackFromItsRow) {
  ClusterMap map = Plan(FoundingMap(4, kOne), {kOne, kTwo, kThree});
  map.epoch = 7;
  EXPECT_EQ(*DecodeClusterMap(EncodeClusterMap(map), 7), map);
  EXPECT_FALSE(DecodeClusterMap("\x02", 7).ok());
  EXPECT_FALSE(DecodeClusterMap("", 7).ok());
}

}  // namespace
}  // namespace troupe
