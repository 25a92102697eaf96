// Three whole nodes in one thread under virtual time: what a cluster promises while its nodes die, are cut off and come
// back.
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

constexpr char kAllAlive[] = "n1 alive, n2 alive, n3 alive";

class ThreeNodesTest : public ::testing::Test {
 protected:
  ThreeNodesTest() {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    EXPECT_TRUE(cluster_.AwaitMembers({"n1", "n2", "n3"}, kAllAlive, absl::Seconds(5)));
    AwaitThreeCopies();
  }

  void AwaitThreeCopies() {
    EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.NodesMayFail("n1") == 1; }, absl::Seconds(10)));
  }

  SimCluster cluster_{1};
};

TEST_F(ThreeNodesTest, WhatIsSetThroughOneIsReadThroughAnother) {
  ASSERT_TRUE(cluster_.Set("n2", "user:1", "Ada Lovelace").ok());
  EXPECT_EQ(cluster_.Get("n1", "user:1"), "Ada Lovelace");
  EXPECT_EQ(cluster_.Get("n3", "user:1"), "Ada Lovelace");
  EXPECT_EQ(cluster_.Get("n3", "user:2"), "<NOT_FOUND>");
}

TEST_F(ThreeNodesTest, AKilledNodeIsDeadWithinSixSecondsAndBackWithinTwo) {
  cluster_.Kill("n2");
  EXPECT_TRUE(cluster_.AwaitMembers({"n1", "n3"}, "n1 alive, n2 dead, n3 alive", absl::Seconds(6)));
  EXPECT_EQ(cluster_.Get("n3", "user:1"), "<NOT_FOUND>");
  cluster_.Start("n2");
  EXPECT_TRUE(cluster_.AwaitMembers({"n1", "n2", "n3"}, kAllAlive, absl::Seconds(2)));
  EXPECT_EQ(cluster_.Get("n2", "user:1"), "<NOT_FOUND>");
}

TEST_F(ThreeNodesTest, AnyNodeMayDie) {
  for (const std::string victim : {"n1", "n2", "n3"}) {
    const std::string other = victim == "n1" ? "n2" : "n1";
    ASSERT_TRUE(cluster_.Set(victim, "user:1", victim).ok());
    cluster_.Kill(victim);
    const Instant killed = cluster_.simulator().Now();
    for (int key = 0; key < 20; ++key) {
      EXPECT_TRUE(cluster_.Set(other, absl::StrCat(victim, key), "v").ok()) << victim << " is dead";
    }
    EXPECT_LT(cluster_.simulator().Now() - killed, absl::Seconds(2));
    EXPECT_EQ(cluster_.Get(other, "user:1"), victim);
    cluster_.Start(victim);
    AwaitThreeCopies();
  }
}

TEST_F(ThreeNodesTest, ANodeThatWasAwayForLongComesBackBySnapshot) {
  cluster_.Kill("n3");
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("k", i), absl::StrCat(i)).ok());
  cluster_.Start("n3");
  AwaitThreeCopies();
  // Now n3 is one of the two that decide.
  cluster_.Kill("n1");
  for (int i = 0; i < 500; ++i) ASSERT_EQ(cluster_.Get("n3", absl::StrCat("k", i)), absl::StrCat(i));
  EXPECT_GT(cluster_.snapshots("n3"), 0);
}

TEST_F(ThreeNodesTest, WhenTwoAreDeadRequestsSayWhichAndWhenOneIsBackTheyWork) {
  ASSERT_TRUE(cluster_.Set("n1", "user:1", "Ada").ok());
  cluster_.Kill("n1");
  cluster_.Kill("n2");
  ASSERT_TRUE(cluster_.AwaitMembers({"n3"}, "n1 dead, n2 dead, n3 alive", absl::Seconds(20)));
  const absl::Status set = cluster_.Set("n3", "user:1", "Grace").status();
  EXPECT_THAT(std::string(set.message()), ::testing::HasSubstr("of which n1, n2 cannot be reached"));
  cluster_.Start("n2");
  EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.Get("n3", "user:1") == "Ada"; }, absl::Seconds(5)));
}

TEST_F(ThreeNodesTest, ANodeThatIsCutOffLongEnoughIsDeadAndMergesByItselfWhenTheCutHeals) {
  cluster_.Isolate("n3");
  ASSERT_TRUE(cluster_.AwaitMembers({"n1", "n2"}, "n1 alive, n2 alive, n3 dead", absl::Seconds(20)));
  ASSERT_TRUE(cluster_.AwaitMembers({"n3"}, "n1 dead, n2 dead, n3 alive", absl::Seconds(20)));
  cluster_.Heal();
  EXPECT_TRUE(cluster_.AwaitMembers({"n1", "n2", "n3"}, kAllAlive, absl::Seconds(20)));
  EXPECT_EQ(cluster_.Get("n3", "user:1"), "<NOT_FOUND>");
}

TEST_F(ThreeNodesTest, AllThreeKilledComeBackWithEveryAnsweredWrite) {
  ASSERT_TRUE(cluster_.Set("n3", "user:1", "Ada").ok());
  for (const char* node : {"n1", "n2", "n3"}) cluster_.Kill(node);
  for (const char* node : {"n3", "n2", "n1"}) cluster_.Start(node);
  EXPECT_TRUE(cluster_.AwaitMembers({"n1", "n2", "n3"}, kAllAlive, absl::Seconds(10)));
  EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.Get("n2", "user:1") == "Ada"; }, absl::Seconds(2)));
}

TEST(LateClusterTest, ANodeThatHasWaitedForMinutesBecomesReady) {
  SimCluster cluster(/*seed=*/1);
  cluster.Start("n1");
  cluster.Kill("n1");
  cluster.Start("n2");
  cluster.simulator().RunFor(absl::Minutes(2));
  cluster.Start("n1");
  EXPECT_TRUE(cluster.simulator().RunUntil([&] { return cluster.ready("n2"); }, absl::Seconds(30)));
}

TEST_F(ThreeNodesTest, LostDatagramsKillNobody) {
  cluster_.network().model().loss = 100;
  cluster_.simulator().RunFor(absl::Minutes(5));
  for (const char* node : {"n1", "n2", "n3"}) {
    EXPECT_THAT(cluster_.Members(node), ::testing::Not(::testing::HasSubstr("dead")));
  }
}

}  // namespace
}  // namespace troupe::sim
