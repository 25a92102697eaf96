// Nodes whose heartbeats arrive although they cannot serve, and what the heartbeats cost.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/hanging_disk.h"

namespace troupe::sim {
namespace {

using testing::HasSubstr;

class UnfitNodesTest : public ClusterFixture {
 protected:
  static constexpr int kKeys = 30;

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
  bool Leads(const std::string& node, const std::string& as_seen_by = "n1") {
    const Routes& routes = RouterOn(as_seen_by).routes();
    return std::ranges::any_of(cluster_.shard_map().shards(),
                               [&](ShardId shard) { return routes.NodeNameOf(routes.LeaderOf(shard)) == node; });
  }
  // Writes to all shards at once, through n1.
  bool WritesSucceed(size_t value_bytes) {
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

class HungReadsOfOneNodeTest : public UnfitNodesTest {
 protected:
  // What began in one second of the fault.
  struct Second {
    bool n3_leads = false;
    int hanging_reads = 0;
    int gets_served = 0;
    int sets_served = 0;
    std::string status;
  };

  void SetUp() override {
    cluster_.make_disk = [this] {
      auto disk = std::make_unique<HangingDisk>(cluster_.simulator());
      disk_of_n3_ = disk.get();  // n3 starts last
      return disk;
    };
    ASSERT_NO_FATAL_FAILURE(StartBalanced());
    ASSERT_TRUE(WritesSucceed(10));
  }

  // Lets the reads of n3 hang, while a client of n1 reads and writes all keys once a second.
  std::vector<Second> HangFor(int seconds) {
    Simulator& simulator = cluster_.simulator();
    std::vector<Second> timeline(seconds);
    for (int i = 0; i < seconds; ++i) {
      simulator.At(simulator.Now() + absl::Seconds(i), /*node=*/0, Simulator::Kind::kEvent,
                   [this, &second = timeline[i]] { Observe(second); });
    }
    disk_of_n3_->HangReadsUntil(simulator.Now() + absl::Seconds(seconds));
    simulator.RunFor(absl::Seconds(seconds) + kTimeout);
    return timeline;
  }

  HangingDisk* disk_of_n3_ = nullptr;

 private:
  void Observe(Second& second) {
    // The end of the fault must not serve a request of its last second.
    constexpr Duration kPatience = absl::Milliseconds(900);
    second.n3_leads = Leads("n3", /*as_seen_by=*/"n3");  // n1 forgets a leader that does not answer
    second.hanging_reads = disk_of_n3_->hanging_reads();
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = absl::StrCat("key", i);
      RouterOn("n1").Read({.key = key}, kPatience).Then([&second](const auto& read) {
        second.gets_served += read.ok();
      });
      RouterOn("n1").Write(OneWrite({key, "value"}), kPatience).Then([&second](const auto& written) {
        second.sets_served += written.ok();
      });
    }
    cluster_.node("n1")->cluster_service().GetStatus({}, kTimeout, [&second](const auto& status) {
      if (status.ok()) second.status = status->DebugString();
    });
  }
};

TEST_F(HungReadsOfOneNodeTest, ClientsAreServedAgainOnceTheNodeHasHandedOver) {
  constexpr int kHandedOverAfter = 6;
  const std::vector<Second> timeline = HangFor(kHandedOverAfter + 60);
  EXPECT_TRUE(timeline[1].n3_leads);
  EXPECT_LT(timeline[1].gets_served, kKeys);
  for (size_t i = kHandedOverAfter; i < timeline.size(); ++i) {
    SCOPED_TRACE(i);
    ASSERT_GT(timeline[i].hanging_reads, 0);
    ASSERT_FALSE(timeline[i].n3_leads);
    ASSERT_EQ(timeline[i].gets_served, kKeys);
    ASSERT_EQ(timeline[i].sets_served, kKeys);
    ASSERT_THAT(timeline[i].status, HasSubstr("reads from the disk of node n3 hang"));
  }
  EXPECT_TRUE(Eventually([&] { return Leads("n3"); }));
  EXPECT_TRUE(WritesSucceed(10));
}

TEST_F(HungReadsOfOneNodeTest, WithoutTheWatchdogTheNodeKeepsItsShardsAndTheirClientsWait) {
  disk_of_n3_->BypassWatchdog();
  for (const Second& second : HangFor(20)) {
    ASSERT_TRUE(second.n3_leads);
    ASSERT_LT(second.gets_served, kKeys);
    ASSERT_GT(second.gets_served, 0);
  }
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
