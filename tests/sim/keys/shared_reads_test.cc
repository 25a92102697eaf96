// Reads of whole nodes that are confirmed in shared rounds (kvstore/replica/host/read_rounds.h).
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/replica/links/raft_frame.h"
#include "kvstore/replica/replica.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {
namespace {

class SharedReadsTest : public ClusterFixture {
 protected:
  static constexpr int kKeys = 50;

  void StartAndFill() {
    StartThree();
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("key", i), "old").ok());
    cluster_.simulator().RunFor(absl::Seconds(20));
    ReadAll("n1", "old");
    cluster_.simulator().RunFor(absl::Seconds(5));
    cluster_.network().intercept = [this](Lane lane, std::string& frame) {
      if (lane != Lane::kRaft) return;
      if (IsTermFrame(frame)) return void(++term_frames_);
      const RaftFrameContent content = DecodeRaftFrame(cluster_id_, frame).value();
      for (const auto& [shard, messages] : content.messages) shard_messages_ += shard != kMapShard;
    };
    cluster_id_ = cluster_.node("n1")->identity().cluster_id;
  }
  void TearDown() override { cluster_.network().intercept = nullptr; }

  void ReadAll(const std::string& node, const std::string& value) {
    for (int i = 0; i < kKeys; ++i) ASSERT_EQ(cluster_.Get(node, absl::StrCat("key", i)), value);
  }

  std::string cluster_id_;
  int term_frames_ = 0;
  int shard_messages_ = 0;
};

TEST_F(SharedReadsTest, ReadsAndListingsLeaveTheShardsQuiescent) {
  StartAndFill();
  for (const Instant end = cluster_.simulator().Now() + absl::Seconds(2); cluster_.simulator().Now() < end;) {
    ReadAll("n2", "old");
    ASSERT_EQ(Await(RouterOn("n3").List({.prefix = "key", .max_entries = 5}, kTimeout)).value().entries.size(), 5u);
    cluster_.simulator().RunFor(absl::Milliseconds(20));
  }
  EXPECT_GT(term_frames_, kKeys);
  EXPECT_EQ(shard_messages_, 0);
}

TEST_F(SharedReadsTest, RaftConfirmsReadsIfTermFramesAreDamaged) {
  StartAndFill();
  cluster_.network().intercept = [](Lane lane, std::string& frame) {
    if (lane == Lane::kRaft && IsTermFrame(frame)) frame.pop_back();
  };
  const Instant begun = cluster_.simulator().Now();
  ReadAll("n1", "old");
  EXPECT_LT(cluster_.simulator().Now() - begun, absl::Seconds(1));
}

TEST_F(SharedReadsTest, AFollowerThatFallsSilentDelaysAReadOnlyBriefly) {
  StartAndFill();
  Routes& routes = RouterOn("n1").routes();
  const std::string leader = routes.NodeNameOf(routes.LeaderOf(routes.shard_map().ShardOf("key0")));
  for (const std::string follower : {"n1", "n2", "n3"}) {
    if (follower == leader) continue;
    for (int earlier_reads = 1; earlier_reads <= 10; ++earlier_reads) {
      cluster_.network().Heal();
      cluster_.simulator().RunFor(absl::Milliseconds(200));
      for (int i = 0; i < earlier_reads; ++i) ASSERT_EQ(cluster_.Get(leader, "key0"), "old");
      cluster_.network().CutLane(leader + ":7101", follower + ":7101", Lane::kRaft);
      const Instant begun = cluster_.simulator().Now();
      ASSERT_EQ(cluster_.Get(leader, "key0"), "old");
      EXPECT_LT(cluster_.simulator().Now() - begun, 3 * ReadRounds::kBackupPeriod);
    }
  }
}

TEST_F(SharedReadsTest, AFrozenLeaderReadsNoOldValueWhenItResumes) {
  StartAndFill();
  const ShardId shard = RouterOn("n1").map().ShardOf("key0");
  const raft::ReplicaId id = RouterOn("n1").routes().LeaderOf(shard);
  const std::string leader = RouterOn("n1").routes().NodeNameOf(id), other = leader == "n1" ? "n2" : "n1";
  // The leader gets no Raft message of the new term, so only the term tables can tell it.
  cluster_.network().intercept = [&](Lane lane, std::string& frame) {
    if (lane != Lane::kRaft) return;
    if (IsTermFrame(frame)) return void(++term_frames_);
    const RaftFrameContent content = DecodeRaftFrame(cluster_id_, frame).value();
    if (NodeOf(content.messages.begin()->second.messages.front().to) == NodeOf(id)) frame.clear();
  };
  const Address<Replica> replica = cluster_.node(leader)->cluster().Lookup<Replica>(ReplicaName(shard, leader)).value();
  cluster_.Freeze(leader, absl::Seconds(4));
  ASSERT_TRUE(cluster_.Set(other, "key0", "new").ok());
  term_frames_ = 0;
  EXPECT_FALSE(Await(replica.Ask(ReadKey{"key0"}, kTimeout)).ok());
  EXPECT_GT(term_frames_, 0);
  cluster_.network().intercept = nullptr;
  EXPECT_TRUE(Eventually([&] { return cluster_.Get(leader, "key0") == "new"; }));
}

}  // namespace
}  // namespace troupe::sim
