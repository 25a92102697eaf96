// Nodes whose heartbeats arrive although they cannot serve, and what the heartbeats cost.
#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {
namespace {

using testing::HasSubstr;

class UnfitNodesTest : public ClusterFixture {
 protected:
  UnfitNodesTest() {
    cluster_.shards = 6;
    cluster_.max_log_bytes = 64 << 20;
    cluster_.network().model().patience = absl::Seconds(30);  // as TCP_USER_TIMEOUT
  }

  void StartBalanced() {
    StartThree();
    ASSERT_TRUE(Eventually([&] { return Leads("n1") && Leads("n2") && Leads("n3"); }));
    cluster_.simulator().RunFor(absl::Seconds(15));
  }
  bool Leads(const std::string& node) {
    const Routes& routes = RouterOn("n1").routes();
    return std::ranges::any_of(cluster_.shard_map().shards(),
                               [&](ShardId shard) { return routes.NodeNameOf(routes.LeaderOf(shard)) == node; });
  }
  // Writes to all shards at once, through n1.
  bool WritesSucceed(size_t value_bytes) {
    constexpr int kKeys = 30;
    int answered = 0, succeeded = 0;
    for (int i = 0; i < kKeys; ++i) {
      const WriteKeys write = OneWrite({absl::StrCat("key", i), std::string(value_bytes, 'v')});
      RouterOn("n1").Write(write, absl::Seconds(1)).Then([&](const auto& outcome) {
        ++answered;
        succeeded += outcome.ok();
      });
    }
    cluster_.simulator().RunUntil([&] { return answered == kKeys; }, kTimeout);
    return succeeded == kKeys;
  }
  std::string Status() {
    return Call(cluster_.node("n1")->cluster_service(), &ClusterService::GetStatus, {}).value().DebugString();
  }
};

TEST_F(UnfitNodesTest, ANodeWhoseLinksPassOnlySmallFramesLeadsNothingUntilTheyAreRepaired) {
  ASSERT_NO_FATAL_FAILURE(StartBalanced());
  cluster_.network().LimitFrames("n3:7101", 1400);
  ASSERT_FALSE(WritesSucceed(3000));
  ASSERT_TRUE(Eventually([&] { return WritesSucceed(3000); }, absl::Seconds(10)));
  // The connections break and are made anew every 30 s.
  for (int second = 0; second < 100; ++second) {
    cluster_.simulator().RunFor(absl::Seconds(1));
    ASSERT_TRUE(WritesSucceed(3000)) << second;
    ASSERT_FALSE(Leads("n3")) << second;
  }
  EXPECT_THAT(Status(), HasSubstr("between node n1 and node n3 do not arrive, although heartbeats do"));
  cluster_.Heal();
  EXPECT_TRUE(Eventually([&] { return Leads("n3"); }));
}

TEST_F(UnfitNodesTest, ANodeWithAHungReadLeadsNothingUntilItHasReturned) {
  ASSERT_NO_FATAL_FAILURE(StartBalanced());
  {
    const ReadWatchdog::Read hung(*cluster_.open_disk("n3").reads);
    ASSERT_TRUE(Eventually([&] { return !Leads("n3"); }, absl::Seconds(6)));
    EXPECT_FALSE(Eventually([&] { return Leads("n3"); }));
    EXPECT_THAT(Status(), HasSubstr("reads from the disk of node n3 hang"));
    EXPECT_TRUE(WritesSucceed(10));
  }
  EXPECT_TRUE(Eventually([&] { return Leads("n3"); }));
}

// Returns how many heartbeats the whole cluster sends in a second.
uint64_t HeartbeatsWith(int application_nodes) {
  SimCluster cluster(/*seed=*/1);
  cluster.placement = [](const std::string& node) { return PlacementSettings{.storage = node.starts_with("n")}; };
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  for (int i = 0; i < application_nodes; ++i) cluster.Start(absl::StrCat("app", i));
  cluster.simulator().RunFor(absl::Seconds(30));
  uint64_t heartbeats = 0;
  cluster.network().intercept = [&](Lane lane, std::string&) { heartbeats += lane == Lane::kBeats; };
  cluster.simulator().RunFor(absl::Seconds(3));
  cluster.network().intercept = nullptr;
  EXPECT_EQ(cluster.NodesMayFail("app0"), 1);
  return heartbeats / 3;
}

TEST(HeartbeatsTest, EachApplicationNodeAddsTheSameNumber) {
  const uint64_t with_two = HeartbeatsWith(2), with_five = HeartbeatsWith(5);
  EXPECT_EQ(HeartbeatsWith(8) - with_five, with_five - with_two);
}

}  // namespace
}  // namespace troupe::sim
