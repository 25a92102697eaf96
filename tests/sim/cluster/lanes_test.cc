// Tests of the lanes that Cluster::Serve gives to a receiver, between simulated nodes.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/cluster/cluster_nodes.h"

namespace troupe::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Keeps the frames and the losses that arrive.
class Inbox final : public FrameReceiver {
 public:
  void OnFrame(const std::string& peer, Lane lane, std::string frame) override {
    heard.push_back(absl::StrCat(frame, " on lane ", static_cast<int>(lane), " from ", peer));
  }
  void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) override {
    heard.push_back(absl::StrCat("lost up to ", loss.through, " on lane ", static_cast<int>(lane), " to ", peer));
  }
  std::vector<std::string> heard;
};

class LanesTest : public ::testing::Test {
 protected:
  LanesTest() {
    nodes_.Found("n1");
    nodes_.Start("n2");
    EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
    // A question for names may have overtaken the news that n2 is in the cluster.
    junk_before_ = nodes_["n2"].cluster.junk();
  }
  uint64_t Send(const std::string& from, const std::string& to, Lane lane, const std::string& frame) {
    const absl::StatusOr<uint64_t> number = nodes_[from].transport->Send(ClusterNodes::AddressOf(to), lane, frame);
    EXPECT_TRUE(number.ok());
    nodes_.RunFor(absl::Milliseconds(10));
    return *number;
  }

  uint64_t Junk() { return nodes_["n2"].cluster.junk() - junk_before_; }

  uint64_t junk_before_ = 0;
  Inbox raft_, bulk_;
  ClusterNodes nodes_{1};
};

TEST_F(LanesTest, EachLaneArrivesAtWhoServesIt) {
  nodes_["n2"].cluster.Serve(Lane::kRaft, raft_);
  nodes_["n2"].cluster.Serve(Lane::kBulk, bulk_);
  Send("n1", "n2", Lane::kRaft, "a vote");
  Send("n1", "n2", Lane::kBulk, "a snapshot");
  Send("n1", "n2", Lane::kRaft, "an entry");
  EXPECT_THAT(raft_.heard, ElementsAre("a vote on lane 1 from n1:7101", "an entry on lane 1 from n1:7101"));
  EXPECT_THAT(bulk_.heard, ElementsAre("a snapshot on lane 3 from n1:7101"));
  EXPECT_EQ(Junk(), 0u);
}

TEST_F(LanesTest, ALaneMayBeServedBeforeTheNodeStarts) {
  nodes_.BeforeStart([&](const std::string&, ClusterNode& node) { node.cluster.Serve(Lane::kRaft, raft_); });
  nodes_.Start("n3");
  Send("n1", "n3", Lane::kRaft, "a vote");
  EXPECT_THAT(raft_.heard, ElementsAre("a vote on lane 1 from n1:7101"));
}

TEST_F(LanesTest, WhatComesBeforeAnybodyServesIsJunkAndIsNotKept) {
  Send("n1", "n2", Lane::kRaft, "too early");
  nodes_["n2"].cluster.Serve(Lane::kBulk, bulk_);
  Send("n1", "n2", Lane::kRaft, "still nobody");
  EXPECT_EQ(Junk(), 2u);
  nodes_["n2"].cluster.Serve(Lane::kRaft, raft_);
  Send("n1", "n2", Lane::kRaft, "in time");
  EXPECT_THAT(raft_.heard, ElementsAre("in time on lane 1 from n1:7101"));
  EXPECT_THAT(bulk_.heard, IsEmpty());
  EXPECT_EQ(Junk(), 2u);
}

TEST_F(LanesTest, LossesAreToldToWhoServesTheLane) {
  nodes_["n1"].cluster.Serve(Lane::kRaft, raft_);
  nodes_["n1"].cluster.Serve(Lane::kBulk, bulk_);
  const uint64_t last = Send("n1", "n2", Lane::kRaft, "a vote");
  nodes_.Kill("n2");
  nodes_.RunFor(absl::Seconds(10));
  EXPECT_THAT(raft_.heard, ElementsAre(absl::StrCat("lost up to ", last, " on lane 1 to n2:7101")));
  EXPECT_THAT(bulk_.heard, IsEmpty());
}

using LanesDeathTest = LanesTest;

TEST_F(LanesDeathTest, ALaneIsServedOnceAndTheClustersOwnByNobodyElse) {
  Cluster& cluster = nodes_["n2"].cluster;
  cluster.Serve(Lane::kRaft, raft_);
  EXPECT_DEATH(cluster.Serve(Lane::kRaft, bulk_), "served already");
  EXPECT_DEATH(cluster.Serve(Lane::kRaft, raft_), "served already");
  EXPECT_DEATH(cluster.Serve(Lane::kControl, raft_), "the cluster itself uses");
  EXPECT_DEATH(cluster.Serve(Lane::kActors, raft_), "the cluster itself uses");
}

}  // namespace
}  // namespace troupe::sim
