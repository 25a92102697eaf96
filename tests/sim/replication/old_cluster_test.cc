// Nodes that start on the data of a cluster below the oldest version at which they serve.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/replica.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr int kKeys = 20;
const std::vector<std::string> kThreeNodes = {"n1", "n2", "n3"};

class OldClusterFixture : public ClusterFixture {
 protected:
  // Leaves three nodes down, with keys and a map of this version on their disks.
  void StoreClusterOf(uint32_t version) {
    cluster_.founding_format = kOldestServingVersion;
    StartThree();
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("key", i), absl::StrCat(i)).ok());
    cluster_.simulator().RunFor(absl::Seconds(10));
    ClusterMap map = cluster_.node("n1")->map();
    map.version = version;
    const bool is_version_5 = version == kOldestClusterVersion;
    const WriteOutcome written =
        Await(RouterOn("n1").WriteMapRow(EncodeClusterMap(map), map.epoch, kTimeout)).value().front();
    ASSERT_TRUE(written.condition_held);
    old_epoch_ = map.epoch = written.version;
    for (const std::string& name : kThreeNodes) {
      cluster_.Kill(name);
      cluster_.format(name) = version;
    }
    cluster_.on_open = [saved = is_version_5 ? "" : EncodeSavedMap(map), opened = std::set<std::string>()](
                           const std::string& name, const Disk& disk) mutable {
      const LogWrite write{.shard = kMapShard, .sync = true, .cluster_map = saved};
      if (opened.insert(name).second) {
        ASSERT_TRUE(disk.logs.Write({&write}, /*sync=*/true).ok());
      }
    };
  }

  bool RunsAShard(const std::string& name) {
    return cluster_.node(name)->system().Lookup<Replica>(ReplicaName(0, name)).ok();
  }

  void ExpectRaised(const std::vector<std::string>& nodes) {
    Start(nodes);
    for (const std::string& name : nodes) {
      EXPECT_EQ(cluster_.node(name)->map().version, kOldestServingVersion) << name;
      EXPECT_GT(cluster_.node(name)->map().epoch, old_epoch_) << name;
      EXPECT_EQ(cluster_.format(name), kOldestServingVersion) << name;
      for (int i = 0; i < kKeys; ++i) EXPECT_EQ(cluster_.Get(name, absl::StrCat("key", i)), absl::StrCat(i));
      EXPECT_TRUE(cluster_.Set(name, "new", name).ok());
    }
    if (nodes == kThreeNodes) {
      EXPECT_TRUE(Eventually([&] { return cluster_.NodesMayFail("n1") == 1; }));
    }
  }

  uint64_t old_epoch_ = 0;
};

class OldClusterTest : public OldClusterFixture, public ::testing::WithParamInterface<uint32_t> {
 protected:
  void SetUp() override { StoreClusterOf(GetParam()); }
};
INSTANTIATE_TEST_SUITE_P(Versions, OldClusterTest, ::testing::Values(kOldestClusterVersion, kSplitVersion));

TEST_P(OldClusterTest, AQuorumRaisesItAndTheThirdNodeFollowsLater) {
  ExpectRaised({"n2", "n3"});
  EXPECT_EQ(cluster_.format("n1"), GetParam());
  ExpectRaised(kThreeNodes);
}

TEST_P(OldClusterTest, ANodeWithoutAQuorumRunsNoShard) {
  cluster_.Start("n2");
  cluster_.simulator().RunFor(absl::Seconds(30));
  EXPECT_FALSE(cluster_.ready("n2"));
  EXPECT_TRUE(cluster_.node("n2")->raises_version());
  EXPECT_FALSE(RunsAShard("n2"));
  ExpectRaised(kThreeNodes);
}

TEST_P(OldClusterTest, AFullDiskDelaysItOnlyUntilThereIsSpace) {
  for (const std::string& name : kThreeNodes) {
    cluster_.disk_capacities[name] = 1;
    cluster_.Start(name);
  }
  cluster_.simulator().RunFor(absl::Seconds(30));
  ASSERT_FALSE(cluster_.ready("n1"));
  EXPECT_TRUE(std::ranges::any_of(cluster_.node("n1")->health().Problems(), [](const auto& problem) {
    return problem.second.own && absl::StrContains(problem.second.summary, "disk");
  }));
  for (const std::string& name : kThreeNodes) cluster_.disk_capacities[name] = 1 << 30;
  ExpectRaised(kThreeNodes);
}

TEST_P(OldClusterTest, ANodeThatMeetsAnEarlierReleaseEndsAndHasChangedNothing) {
  cluster_.gossiped_versions = {{"n1", kOldestServingVersion}};
  cluster_.Start("n1");
  cluster_.simulator().RunFor(absl::Seconds(30));
  // The first start only stores the old map.
  cluster_.Start("n2");
  cluster_.Kill("n2");
  const MemoryDisk& disk = *cluster_.disks_by_node().at("n2");
  const uint64_t log_writes = disk.logs->changes(), state_writes = disk.states->changes();
  cluster_.Start("n2");
  ASSERT_TRUE(Eventually([&] { return !cluster_.up("n2"); }));
  EXPECT_THAT(cluster_.refused("n2"),
              AllOf(HasSubstr("node n1 runs an earlier release"), HasSubstr("stop all nodes, copy their data")));
  EXPECT_EQ(cluster_.format("n2"), GetParam());
  // The end of a process counts as one change.
  EXPECT_EQ(disk.logs->changes(), log_writes + 1);
  EXPECT_EQ(disk.states->changes(), state_writes + 1);

  cluster_.Kill("n1");
  cluster_.gossiped_versions.clear();
  ExpectRaised(kThreeNodes);
}

TEST_P(OldClusterTest, OnceItIsRaisedThePreviousReleaseMayRunAgain) {
  ExpectRaised(kThreeNodes);
  cluster_.Kill("n3");
  cluster_.gossiped_versions = {{"n3", kOldestServingVersion}};
  ExpectRaised(kThreeNodes);
  cluster_.Kill("n3");
  cluster_.gossiped_versions = {{"n3", kOldestServingVersion - 1}};
  cluster_.Start("n3");
  ASSERT_TRUE(Eventually([&] { return !cluster_.up("n3"); }));
  EXPECT_THAT(cluster_.refused("n3"), HasSubstr("too old for cluster version"));
  ExpectRaised({"n1", "n2"});
}

// As in kvstore/placement/version_raise.h.
enum class RaiseStep : uint8_t { kMeetingPeers, kFormatRaised, kMapGroupLed, kMapArrived };

// The version, the step, and whether all nodes are killed or only the first to reach the step.
class InterruptedRaiseTest : public OldClusterFixture,
                             public ::testing::WithParamInterface<std::tuple<uint32_t, RaiseStep, bool>> {
 protected:
  bool HasReached(const std::string& name, RaiseStep step) {
    switch (step) {
      case RaiseStep::kMeetingPeers:
        return cluster_.Members(name) == "n1 alive, n2 alive, n3 alive";
      case RaiseStep::kFormatRaised:
        return cluster_.format(name) == kOldestServingVersion;
      case RaiseStep::kMapGroupLed:
        return RouterOn(name).routes().LeaderOf(kMapShard) != raft::kNobody;
      case RaiseStep::kMapArrived:
        return !cluster_.node(name)->raises_version();
    }
    return false;
  }
};
INSTANTIATE_TEST_SUITE_P(Steps, InterruptedRaiseTest,
                         ::testing::Combine(::testing::Values(kOldestClusterVersion, kSplitVersion),
                                            ::testing::Values(RaiseStep::kMeetingPeers, RaiseStep::kFormatRaised,
                                                              RaiseStep::kMapGroupLed, RaiseStep::kMapArrived),
                                            ::testing::Bool()));

TEST_P(InterruptedRaiseTest, BeginsAgainAndLosesNothing) {
  const uint32_t version = std::get<uint32_t>(GetParam());
  const RaiseStep step = std::get<RaiseStep>(GetParam());
  StoreClusterOf(version);
  for (const std::string& name : kThreeNodes) cluster_.Start(name);
  std::string first;
  const auto one_has_reached_it = [&] {
    for (const std::string& name : kThreeNodes) {
      EXPECT_FALSE(cluster_.node(name)->raises_version() && (RunsAShard(name) || cluster_.ready(name))) << name;
      if (HasReached(name, step)) first = name;
    }
    return !first.empty();
  };
  ASSERT_TRUE(cluster_.simulator().RunUntil(one_has_reached_it, absl::Minutes(1)));
  for (const std::string& name : kThreeNodes) {
    if (std::get<bool>(GetParam()) || name == first) cluster_.Kill(name);
  }
  cluster_.simulator().RunFor(absl::Seconds(1));
  ExpectRaised(kThreeNodes);
}

}  // namespace
}  // namespace troupe::sim
