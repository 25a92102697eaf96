// What the cluster makes of nodes that crash, stay away, or return with another history.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/storage/copy.h"
#include "server/node/quorum_contact.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {
namespace {

using testing::HasSubstr;

class NodeAbsenceTest : public ClusterFixture {
 protected:
  void SetUp() override {
    cluster_.shards = 2;
    cluster_.placement = [this](const std::string& node) {
      return PlacementSettings{.storage = node != "app" || app_stores_, .replace_after = absl::Seconds(20)};
    };
    StartThree();
    Start({"app"});
    ASSERT_TRUE(cluster_.Set("app", "key", "first").ok());
    Pass(5);
  }

  void Pass(int seconds) { cluster_.simulator().RunFor(absl::Seconds(seconds)); }

  std::string Problems(const std::string& node) {
    const auto status = Call(cluster_.node(node)->cluster_service(), &ClusterService::GetStatus, {}).value();
    std::string text;
    for (const auto& problem : status.problems()) absl::StrAppend(&text, problem.summary(), "\n");
    return text;
  }

  std::string Members(const std::string& node) {
    const auto list = Call(cluster_.node(node)->cluster_service(), &ClusterService::ListMembers, {}).value();
    std::string text;
    for (const auto& member : list.members()) {
      const std::string& state = cluster::v1::MemberState_Name(member.state());
      absl::StrAppend(&text, member.name(), "=", state.substr(state.rfind('_') + 1), " ");
    }
    return text;
  }

  const std::vector<std::string> storage_ = {"n1", "n2", "n3"};
  bool app_stores_ = false;
};

TEST_F(NodeAbsenceTest, MembersListsANodeThatHasBeenDownSinceTheOthersRestarted) {
  cluster_.Kill("app");
  for (const std::string& node : storage_) cluster_.Kill(node);
  Start({"n1", "n3"});
  Pass(5);
  EXPECT_THAT(Problems("n1"), HasSubstr("n2 is missing"));
  EXPECT_EQ(Members("n1"), "n1=ALIVE n2=DEAD n3=ALIVE ");
  Start({"n2"});
  Pass(5);
  EXPECT_EQ(Members("n1"), "n1=ALIVE n2=ALIVE n3=ALIVE ");
}

TEST_F(NodeAbsenceTest, ACrashedApplicationNodeIsForgottenAndMayReturn) {
  cluster_.Kill("app");
  Pass(10);
  EXPECT_THAT(Problems("n1"), HasSubstr("is dead"));
  Pass(25);
  for (const std::string& node : storage_) EXPECT_EQ(Problems(node), "");
  Start({"app"});
  EXPECT_EQ(cluster_.Get("app", "key"), "first");
}

TEST_F(NodeAbsenceTest, AnApplicationNodeThatWasOnlyCutOffReturnsAndAStorageNodeIsNeverForgotten) {
  cluster_.Isolate("app");
  cluster_.Kill("n3");
  Pass(45);
  EXPECT_EQ(Members("n1"), "app=LEFT n1=ALIVE n2=ALIVE n3=DEAD ");
  cluster_.Heal();
  EXPECT_TRUE(Eventually([&] { return Members("n1") == "app=ALIVE n1=ALIVE n2=ALIVE n3=DEAD "; }));
  EXPECT_TRUE(Eventually([&] { return cluster_.Get("app", "key") == "first"; }));
}

class RollbackTest : public NodeAbsenceTest {
 protected:
  // Copies the stopped nodes' directories, runs them for a while, and leaves them stopped on the copies.
  void RollBack(const std::vector<std::string>& nodes) {
    for (const std::string& node : nodes) {
      cluster_.Kill(node);
      cluster_.Snapshot(node);
    }
    Start(nodes);
    Pass(12);
    ASSERT_TRUE(cluster_.Set("app", "key", "second").ok());
    for (const std::string& node : nodes) cluster_.Remount(node);
  }

  void ExpectOnlyTheApplicationNodeToExit() {
    Pass(10);
    for (const std::string& node : storage_) ASSERT_EQ(cluster_.refused(node), "");
    EXPECT_THAT(cluster_.refused("app"), HasSubstr("this node has no replicas: start it with --join and another"));
    EXPECT_EQ(cluster_.Get("n1", "key"), "first");
    cluster_.Wipe("app");
    Start({"app"});
    EXPECT_EQ(cluster_.Get("app", "key"), "first");
  }
};

TEST_F(RollbackTest, ALateApplicationNodeDoesNotStopTheCluster) {
  RollBack(storage_);
  cluster_.Kill("app");
  StartThree();
  cluster_.Start("app");
  ExpectOnlyTheApplicationNodeToExit();
  EXPECT_TRUE(Eventually([&] { return Problems("n1").empty(); })) << Problems("n1");
}

TEST_F(RollbackTest, ALateApplicationNodeDoesNotStopABareQuorum) {
  RollBack(storage_);
  cluster_.Kill("app");
  Start({"n1", "n2"});
  Pass(5);
  cluster_.Start("app");
  ExpectOnlyTheApplicationNodeToExit();
}

TEST_F(RollbackTest, ARunningApplicationNodeExitsOnceAllStorageNodesAreRolledBack) {
  RollBack(storage_);
  for (const std::string& node : storage_) {
    EXPECT_TRUE(cluster_.up("app"));
    cluster_.Start(node);
    Pass(6);
  }
  ExpectOnlyTheApplicationNodeToExit();
}

TEST_F(RollbackTest, AnApplicationNodeThatIsRestartedAfterEachExitDoesNotHoldUpTheCluster) {
  RollBack(storage_);
  for (const std::string& node : storage_) cluster_.Start(node);
  for (int second = 0; second < 20; ++second) {
    if (!cluster_.up("app")) cluster_.Start("app");
    Pass(1);
  }
  const Instant asked = cluster_.simulator().Now();
  EXPECT_EQ(cluster_.Get("n1", "key"), "first");
  EXPECT_LT(cluster_.simulator().Now() - asked, absl::Seconds(1));
  ExpectOnlyTheApplicationNodeToExit();
}

TEST_F(RollbackTest, AnApplicationNodeKeepsARolledBackNodeFromElectingOneThatIsBehind) {
  cluster_.Kill("n2");
  RollBack({"n3"});
  cluster_.Kill("n1");
  Start({"n2", "n3"});
  Pass(20);
  EXPECT_FALSE(cluster_.Set("n2", "key", "third").ok());
  EXPECT_THAT(Problems("n3"), HasSubstr("has seen a later state of the data directory of n3"));
  Start({"n1"});
  Pass(10);
  EXPECT_THAT(cluster_.refused("n3"), HasSubstr("is a copy, or was rolled back"));
  EXPECT_EQ(cluster_.Get("app", "key"), "second");
  cluster_.Remount("n3");
  StartThree();
}

TEST_F(RollbackTest, ARestoredApplicationNodeStartsAsANewGeneration) {
  const uint64_t copied = cluster_.node("app")->identity().generation;
  RollBack({"app"});
  Start({"app"});
  Pass(10);
  ASSERT_EQ(cluster_.refused("app"), "");
  EXPECT_EQ(cluster_.node("app")->identity().generation, copied + 2);
  EXPECT_EQ(cluster_.Get("app", "key"), "second");
  EXPECT_EQ(Problems("n1"), "");
}

TEST_F(RollbackTest, ANodeThatHasHadReplicasSinceTheCopyIsRefusedWithoutStorageToo) {
  app_stores_ = true;
  RollBack({"app"});
  app_stores_ = false;
  cluster_.Start("app");
  Pass(5);
  EXPECT_THAT(cluster_.refused("app"), HasSubstr("is a copy, or was rolled back"));
}

TEST(QuorumContactTest, AMovingShardWithoutALeaderNeedsTheQuorumOfItsTarget) {
  ClusterMap map;
  ClusterMap::Group& group = map.groups[0];
  for (const uint32_t number : {1U, 2U, 3U}) {
    map.nodes.push_back({.number = number, .id = std::to_string(number)});
    group.target.emplace_back(uint64_t{number} << kCopyBits);
  }
  group.members = {group.target.front()};
  const Beats unheard(nullptr);
  EXPECT_EQ(MeasureQuorumContact(map, "1", unheard, Instant()), QuorumContact::kNone);
  group.target = group.members;
  EXPECT_EQ(MeasureQuorumContact(map, "1", unheard, Instant()), QuorumContact::kAtLeastHalf);
}

}  // namespace
}  // namespace troupe::sim
