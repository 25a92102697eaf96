// What `status` and the probes say about shards that are stalled, nodes that are missing, and disks that are slow.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {
namespace {

struct DiskFaults {
  Duration sync = absl::Milliseconds(1);
  bool refuses_changes = false;
};

class FaultyDisk final : public SimDisk {
 public:
  explicit FaultyDisk(const DiskFaults& faults) : states_(disk_->content()->states, faults) {}

  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()>) override {
    const Disk disk = *disk_->Open(executor, random, std::move(exit), [this] { return states_.faults.sync; });
    return Disk{disk.logs, disk.writer, states_, disk.exit};
  }
  void Found(ShardId shards) override { disk_->Found(shards); }
  void Fail(Random& random) override { disk_->Fail(random); }
  void Crash(Random& random) override { disk_->Crash(random); }
  void Wipe() override { ADD_FAILURE() << "the state store would keep its content"; }
  const MemoryDisk* content() const override { return disk_->content(); }

 private:
  struct States final : MemoryStateStore {
    States(std::shared_ptr<MemoryStateDisk> disk, const DiskFaults& its_faults)
        : MemoryStateStore(std::move(disk)), faults(its_faults) {}
    absl::Status Apply(StateId state, const StateChange& change) override {
      if (faults.refuses_changes) return absl::UnavailableError("the disk is behind");
      return MemoryStateStore::Apply(state, change);
    }
    const DiskFaults& faults;
  };

  const std::unique_ptr<SimDisk> disk_ = NewMemoryDisk();
  States states_;
};

// A base class, so that the faults outlive the cluster.
struct FaultsByNode {
  std::map<std::string, DiskFaults> faults;
};

class ClusterHealthTest : public FaultsByNode, public ClusterFixture {
 protected:
  void SetUp() override {
    cluster_.shards = 1;
    cluster_.placement = [](const std::string& node) { return PlacementSettings{.storage = node != "app"}; };
    for (const char* node : {"n1", "n2", "n3", "app"}) {
      cluster_.make_disk = [&its = faults[node]] { return std::make_unique<FaultyDisk>(its); };
      Start({node});
    }
    ASSERT_TRUE(Eventually([&] { return Status("n1").balanced() && Status("n1").nodes_may_fail() == 1; }));
    ASSERT_TRUE(Eventually([&] { return Problems("app").empty(); }));
  }

  cluster::v1::GetStatusResponse Status(const std::string& node) {
    return Call(cluster_.node(node)->cluster_service(), &ClusterService::GetStatus, cluster::v1::GetStatusRequest())
        .value();
  }
  std::string Problems(const std::string& node) {
    const cluster::v1::GetStatusResponse status = Status(node);
    std::string text;
    for (const auto& problem : status.problems()) absl::StrAppend(&text, problem.summary(), "\n");
    return text;
  }
  bool IsReady(const std::string& node) { return cluster_.node(node)->health().store_serves(); }
  bool EverReported(const std::string& node, const std::string& subject) {
    return std::ranges::any_of(cluster_.node(node)->health().events().After(0),
                               [&](const NodeEvent& event) { return event.subject == subject; });
  }
  void WriteFor(Duration duration) {
    for (const Instant end = cluster_.simulator().Now() + duration; cluster_.simulator().Now() < end;) {
      ASSERT_TRUE(cluster_.Set("n2", "key", "value").ok());
      cluster_.simulator().RunFor(absl::Milliseconds(20));
    }
  }
};

TEST_F(ClusterHealthTest, EveryNodeNamesAShardWhoseLeaderCannotApply) {
  const Routes& routes = RouterOn("n1").routes();
  const std::string leader = routes.NodeNameOf(routes.LeaderOf(0));
  faults[leader].refuses_changes = true;
  EXPECT_FALSE(cluster_.Set("n2", "key", "value").ok());
  for (const char* node : {"n1", "n2", "n3", "app"}) {
    EXPECT_TRUE(Eventually([&] { return !IsReady(node); })) << node;
    EXPECT_THAT(Problems(node), testing::HasSubstr(absl::StrCat("shard/0 on ", leader, " cannot apply"))) << node;
    EXPECT_EQ(Status(node).shards_serving(), 0U) << node;
    EXPECT_EQ(Status(node).nodes_may_fail(), 0U) << node;
  }
  faults[leader].refuses_changes = false;
  EXPECT_TRUE(Eventually([&] { return Problems("app").empty() && IsReady("app") && IsReady(leader); }));
  EXPECT_EQ(cluster_.Get("app", "key"), "value");
}

TEST_F(ClusterHealthTest, ANodeWithoutReplicasIsNotReadyWithoutAQuorum) {
  EXPECT_TRUE(IsReady("app"));
  cluster_.Kill("n2");
  cluster_.Kill("n3");
  EXPECT_TRUE(Eventually([&] { return !IsReady("app"); }));
  cluster_.Start("n2");
  EXPECT_TRUE(Eventually([&] { return IsReady("app"); }));
}

TEST_F(ClusterHealthTest, APausedNodeNeitherHangsNorStalls) {
  WriteFor(absl::Milliseconds(100));
  for (const char* node : {"n1", "n2", "n3", "app"}) cluster_.Freeze(node, absl::Seconds(20));
  cluster_.simulator().RunFor(absl::Seconds(30));
  for (const std::string node : {"n1", "n2", "n3", "app"}) {
    EXPECT_FALSE(EverReported(node, "workers of " + node)) << node;
    EXPECT_FALSE(EverReported(node, "stalled shards")) << node;
  }
}

TEST_F(ClusterHealthTest, NoDiskIsCalledSlowerWhenAllBecomeSlowOneAfterTheOther) {
  WriteFor(absl::Seconds(2));
  for (const char* node : {"n1", "n2", "n3"}) {
    faults[node].sync = absl::Milliseconds(80);
    WriteFor(absl::Seconds(4));
  }
  cluster_.simulator().RunFor(absl::Seconds(30));
  for (const char* node : {"n1", "n2", "n3"}) EXPECT_FALSE(EverReported(node, "disk speed")) << node;
}

TEST_F(ClusterHealthTest, ADiskThatStaysSlowerIsNamed) {
  faults["n3"].sync = absl::Milliseconds(80);
  WriteFor(absl::Seconds(4));
  EXPECT_TRUE(Eventually([&] { return absl::StrContains(Problems("n1"), "the disk of node n3 is far slower"); }));
}

}  // namespace
}  // namespace troupe::sim
