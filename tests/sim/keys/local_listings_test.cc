// Listings that a node serves from its own replicas, also where those are followers (kvstore/store/node_scan.h).
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/replica/links/raft_frame.h"
#include "tests/sim/harness/cross_shard_fixture.h"

namespace troupe::sim {
namespace {

class LocalListingsTest : public CrossShardFixture {
 protected:
  void SetUp() override {
    StartThree();
    Set(b_, "old");
    Run(absl::Seconds(20));
    follower_ = LeaderOf(Shard(1)) == "n2" ? "n3" : "n2";
    // A node learns its peers' terms from its first listing.
    ASSERT_EQ(ListedValue(follower_), "old");
  }
  void TearDown() override { cluster_.network().intercept = nullptr; }

  Future<Page> List(const std::string& node) { return RouterOn(node).List({.prefix = b_, .max_entries = 5}, kTimeout); }
  std::string ValueIn(Future<Page> listing) {
    const absl::StatusOr<Page> page = Await(std::move(listing));
    if (!page.ok()) return page.status().ToString();
    return page->entries.empty() ? "absent" : page->entries.front().record.value;
  }
  std::string ListedValue(const std::string& node) { return ValueIn(List(node)); }
  uint64_t ReadsAtLeader() { return StateOf(Shard(1)).reads; }
  // Only the term tables can then tell the follower what it has missed.
  void DropRaftMessagesToFollower() {
    const std::string cluster_id = cluster_.node("n1")->identity().cluster_id;
    cluster_.network().intercept = [cluster_id, node = RouterOn(follower_).routes().OwnNumber()](Lane lane,
                                                                                                 std::string& frame) {
      if (lane != Lane::kRaft || IsTermFrame(frame)) return;
      const RaftFrameContent content = DecodeRaftFrame(cluster_id, frame).value();
      if (NodeOf(content.messages.begin()->second.messages.front().to) == node) frame.clear();
    };
  }

  std::string follower_;  // a node that follows in the shard of `b_`
};

TEST_F(LocalListingsTest, AFollowerListsEachWriteWithoutAScanAtTheLeader) {
  // Without the third node, every acknowledged write is on the follower's disk.
  for (const std::string node : {"n1", "n2", "n3"}) {
    const std::string leader = LeaderOf(Shard(1));
    if (node != follower_ && node != leader) cluster_.network().CutLane(leader + ":7101", node + ":7101", Lane::kRaft);
  }
  const uint64_t reads_before = ReadsAtLeader();
  constexpr uint64_t kListings = 20;
  for (uint64_t i = 0; i < kListings; ++i) {
    Set(b_, absl::StrCat(i));
    ASSERT_EQ(ListedValue(follower_), absl::StrCat(i));
  }
  EXPECT_LT(ReadsAtLeader() - reads_before, kListings / 2) << "only a simulated stall of the store needs the leader";
}

TEST_F(LocalListingsTest, ALaggingFollowerLeavesItsShardToTheLeaderWithoutWaiting) {
  DropRaftMessagesToFollower();
  Set(b_, "new");
  const Instant begun = cluster_.simulator().Now();
  EXPECT_EQ(ListedValue(follower_), "new");
  EXPECT_LT(cluster_.simulator().Now() - begun, ReadRounds::kMaxRoundTrip);
}

TEST_F(LocalListingsTest, AListingWaitsForTheLockOfATransactionThatHasCommittedElsewhere) {
  const std::string attempt = NewAttempt();
  Lock(attempt, {a_, "new"});
  Lock(attempt, {b_, "new"});
  Do(Phase::kCommit, attempt, Shard(0), {Shard(1)});
  Run(absl::Milliseconds(100));
  Future<Page> listing = List(follower_);
  Run(absl::Milliseconds(100));
  Do(Phase::kFinish, attempt, Shard(1));
  EXPECT_EQ(ValueIn(std::move(listing)), "new");
}

TEST_F(LocalListingsTest, ANodeThatIsCutOffListsNothing) {
  for (const std::string node : {"n1", "n2", "n3"}) {
    for (const Lane lane : {Lane::kRaft, Lane::kActors}) {
      if (node != follower_) cluster_.network().CutLane(follower_ + ":7101", node + ":7101", lane);
    }
  }
  EXPECT_FALSE(Await(List(follower_)).ok());
}

TEST_F(LocalListingsTest, EveryNodeListsTheLatestWriteWhileShardsSplitAndMoveToANewNode) {
  Start({"n4"});
  ASSERT_TRUE(Eventually([&] { return ListedValue("n4") == "old"; }));
  const int shards = 2 * FirstMap().size();
  cluster_.RequestShards(shards);
  const Instant deadline = cluster_.simulator().Now() + absl::Minutes(2);
  for (int i = 0; cluster_.shard_map().size() < shards; ++i) {
    ASSERT_LT(cluster_.simulator().Now(), deadline);
    Set(b_, absl::StrCat(i));
    ASSERT_EQ(ListedValue(absl::StrCat("n", 1 + i % 4)), absl::StrCat(i));
  }
}

}  // namespace
}  // namespace troupe::sim
