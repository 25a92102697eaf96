// Joining a cluster: which nodes are let in, which are refused and told why, and what a node does that may not go on.
#include <stdexcept>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/cluster/cluster_nodes.h"

namespace troupe::sim {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

class JoinTest : public ::testing::Test {
 protected:
  // Waits until the node was refused and has ended.
  bool AwaitRefused(const std::string& machine) {
    return nodes_.Await([&] { return !nodes_.refused(machine).empty() && !nodes_.up(machine); });
  }
  ClusterNodes nodes_{1};
};

TEST_F(JoinTest, ATakenNameIsRefusedAndItsHolderUndisturbed) {
  nodes_.Found("n1");
  nodes_.Start("n2");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  nodes_.Start("impostor", {"n1"}, "n2");
  ASSERT_TRUE(AwaitRefused("impostor"));
  EXPECT_THAT(nodes_.refused("impostor"), HasSubstr("the name n2 is held by a living node at n2:7101"));
  nodes_.RunFor(absl::Minutes(1));
  EXPECT_EQ(nodes_.View("n1"), "n1 alive, n2 alive");
  EXPECT_EQ(nodes_.View("n2"), "n1 alive, n2 alive");
  EXPECT_THAT(nodes_.refused("n2"), IsEmpty());
}

TEST_F(JoinTest, APeerThatAppearsWhileOthersAreSavedIsSavedNext) {
  nodes_.SetExecutor({.blocking_min = absl::Milliseconds(100), .blocking_max = absl::Milliseconds(100)});
  nodes_.Found("n1");
  nodes_.SetExecutor({});
  nodes_.Start("n2");
  nodes_.Start("n3");
  ASSERT_TRUE(nodes_.Await([&] { return nodes_.disk("n1").peers.size() == 1; }));
  EXPECT_TRUE(nodes_.Await([&] { return nodes_.disk("n1").peers.size() == 2; }, absl::Milliseconds(150)));
}

TEST_F(JoinTest, ANodeOfAnotherClusterIsRefusedWithTheReason) {
  nodes_.Found("n1", 'c');
  nodes_.disk("n2").cluster_id = std::string(32, 'd');
  nodes_.Start("n2", {"n1"});
  ASSERT_TRUE(AwaitRefused("n2"));
  EXPECT_THAT(nodes_.refused("n2"), HasSubstr("cluster"));
  nodes_.RunFor(absl::Minutes(1));
  EXPECT_EQ(nodes_.View("n1"), "n1 alive");
}

TEST_F(JoinTest, ANodeWhoseSeedIsNotThereGoesOnTryingAndGetsInWhenItComes) {
  nodes_.Start("n2", {"n1"});
  EXPECT_TRUE(absl::IsDeadlineExceeded(nodes_.Outcome(nodes_["n2"].cluster.Joined(absl::Minutes(2)))));
  nodes_.Found("n1");
  EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  EXPECT_EQ(nodes_["n2"].cluster.self().cluster_id, std::string(32, 'c'));
  EXPECT_EQ(nodes_.disk("n2").cluster_id, std::string(32, 'c'));
}

TEST_F(JoinTest, TwoNodesInNoClusterThatPointAtEachOtherStayOutside) {
  nodes_.Start("n1", {"n2"});
  nodes_.Start("n2", {"n1"});
  nodes_.RunFor(absl::Minutes(5));
  EXPECT_THAT(nodes_["n1"].cluster.self().cluster_id, IsEmpty());
  EXPECT_THAT(nodes_["n2"].cluster.self().cluster_id, IsEmpty());
  EXPECT_TRUE(absl::IsDeadlineExceeded(nodes_.Outcome(nodes_["n1"].cluster.Joined(absl::Seconds(1)))));
}

TEST_F(JoinTest, AWipedDiskUnderAnOldNameIsLetInAsALaterRunOnceTheOldOneIsDead) {
  nodes_.Found("n1");
  nodes_.Start("n2");
  nodes_.Start("n3");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  const uint64_t before = nodes_["n2"].cluster.self().generation;
  nodes_.Kill("n2");
  nodes_.Wipe("n2");
  nodes_.Start("n2");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  EXPECT_GT(nodes_["n2"].cluster.self().generation, before);
  EXPECT_EQ(nodes_.disk("n2").generation, nodes_["n2"].cluster.self().generation);
}

TEST_F(JoinTest, ANodeThatWasInTheClusterServesAfterAWhileWhenNobodyAnswers) {
  nodes_.Found("n1");
  nodes_.Start("n2");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  nodes_.Kill("n1");
  nodes_.Kill("n2");
  nodes_.Start("n2");
  const Instant started = nodes_.simulator().Now();
  EXPECT_TRUE(nodes_.Outcome(nodes_["n2"].cluster.Joined(absl::Seconds(30))).ok());
  EXPECT_LE(nodes_.simulator().Now() - started, absl::Seconds(4));
}

TEST_F(JoinTest, AnIdentityThatCannotBeSavedEndsTheNodeBeforeItSaysAWord) {
  nodes_.Found("n1");
  nodes_.disk("n2").failure = absl::DataLossError("the disk is broken");
  nodes_.Start("n2");
  ASSERT_TRUE(AwaitRefused("n2"));
  EXPECT_EQ(nodes_.refused("n2"), "the disk is broken");
}

// Keeps the only place for blocking work taken while `busy` is true.
void KeepBusy(Executor& executor, const bool* busy) {
  EXPECT_TRUE(executor.RunBlocking([&executor, busy] {
    if (*busy) KeepBusy(executor, busy);
  }));
}

TEST_F(JoinTest, AnIdentityIsSavedWhenTheBlockingPoolHasRoomAgain) {
  bool busy = true;
  nodes_.Found("n1");
  nodes_.SetExecutor(
      {.blocking_min = absl::Milliseconds(10), .blocking_max = absl::Milliseconds(20), .blocking_queue_limit = 1});
  nodes_.BeforeStart([&](const std::string&, ClusterNode& node) { KeepBusy(node.executor, &busy); });
  nodes_.Start("n2");
  nodes_.RunFor(absl::Minutes(1));
  EXPECT_THAT(nodes_.refused("n2"), IsEmpty());
  EXPECT_THAT(nodes_.disk("n2").cluster_id, IsEmpty());
  EXPECT_TRUE(absl::IsDeadlineExceeded(nodes_.Outcome(nodes_["n2"].cluster.Joined(absl::Seconds(1)))));
  busy = false;
  EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  EXPECT_EQ(nodes_.disk("n2").cluster_id, std::string(32, 'c'));
}

TEST_F(JoinTest, AFullDiskEndsTheNodeAsAnyFailedWriteDoes) {
  nodes_.Found("n1");
  nodes_.disk("n2").failure = absl::ResourceExhaustedError("no space left on that disk");
  nodes_.Start("n2");
  ASSERT_TRUE(AwaitRefused("n2"));
  EXPECT_EQ(nodes_.refused("n2"), "no space left on that disk");
}

TEST_F(JoinTest, APeerThatMovesBeforeItHasToldItsNamesDoesNotKeepAJoinerWaiting) {
  nodes_.Found("n1");
  nodes_.Start("n2");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  nodes_.Start("n3");
  ASSERT_TRUE(nodes_.Await([&] { return !nodes_["n3"].cluster.self().cluster_id.empty(); }));
  // n3 has just been let in; its question for the names of n2 is under way.
  nodes_.Kill("n2");
  nodes_.disk("elsewhere") = nodes_.disk("n2");
  nodes_.Start("elsewhere", {"n1"}, "n2");
  ASSERT_TRUE(nodes_.Await([&] { return nodes_["elsewhere"].cluster.Members().size() == 3; }));
  ASSERT_TRUE(nodes_.AwaitView("n3", "n1 alive, n2 alive, n3 alive"));
  EXPECT_TRUE(nodes_.Outcome(nodes_["n3"].cluster.Joined(absl::Minutes(1))).ok());
}

// Throws instead of sending while `bad` is true.
class BadTransport final : public Transport {
 public:
  BadTransport(std::unique_ptr<Transport> good, const bool* bad) : good_(std::move(good)), bad_(bad) {}
  void Start(FrameReceiver& receiver) override { good_->Start(receiver); }
  void Stop() override { good_->Stop(); }
  absl::StatusOr<uint64_t> Send(const std::string& peer, Lane lane, std::string frame) override {
    if (*bad_) throw std::runtime_error("no memory left");
    return good_->Send(peer, lane, std::move(frame));
  }
  void Disconnect(const std::string& peer) override { good_->Disconnect(peer); }

 private:
  std::unique_ptr<Transport> good_;
  const bool* bad_;
};

TEST_F(JoinTest, AMembershipThatFailsEndsItsNodeSinceItWouldStartAgainWithoutCluster) {
  bool bad = false;
  nodes_.Found("n1");
  nodes_.WrapTransport([&bad](auto good) { return std::make_unique<BadTransport>(std::move(good), &bad); });
  nodes_.Start("n2");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  bad = true;
  ASSERT_TRUE(AwaitRefused("n2"));
  EXPECT_THAT(nodes_.refused("n2"), HasSubstr("no memory left"));
}

}  // namespace
}  // namespace troupe::sim
