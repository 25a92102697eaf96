// A disk that is far slower than those of the other nodes, and a copy whose content is wrong without any error.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

std::vector<std::string> Leaders(SimCluster& cluster) {
  std::vector<std::string> leaders;
  const Routes& routes = cluster.node("n2")->kv().router().routes();
  for (const ShardId shard : cluster.shard_map().shards()) {
    leaders.push_back(routes.NodeNameOf(routes.LeaderOf(shard)));
  }
  return leaders;
}

TEST(DiskSpeedTest, ADiskThatIsFortyTimesSlowerDoesNotHoldUpTheCluster) {
  SimCluster cluster(/*seed=*/1);
  cluster.make_disk = [] { return std::make_unique<SteadyDisk>(); };
  cluster.slowest_disk = "n1";
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return cluster.NodesMayFail("n2") == 1; }, absl::Minutes(1)));
  const auto write_some = [&] {
    std::vector<Duration> times;
    for (int i = 0; i < 200; ++i) {
      const Instant called = cluster.simulator().Now();
      EXPECT_TRUE(cluster.Set("n2", absl::StrCat("key", i), "1").ok());
      times.push_back(cluster.simulator().Now() - called);
    }
    std::sort(times.begin(), times.end());
    return times[times.size() * 99 / 100];
  };
  const auto leads_nothing = [&] {
    write_some();
    const std::vector<std::string> leaders = Leaders(cluster);
    return std::count(leaders.begin(), leaders.end(), "n1") == 0;
  };
  for (int i = 0; i < 50 && !leads_nothing(); ++i) continue;
  ASSERT_TRUE(leads_nothing());
  EXPECT_LT(write_some(), absl::Milliseconds(15)) << "as long as with fast disks alone";
}

bool Leads(SimCluster& cluster, const std::string& node) {
  const std::vector<std::string> leaders = Leaders(cluster);
  return std::find(leaders.begin(), leaders.end(), node) != leaders.end();
}

// Starts three nodes, and writes until the slow disk of n1 has cost it all its leaders.
void StartWithSlowDisk(SimCluster& cluster) {
  cluster.slowest_disk = "n1";
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return cluster.NodesMayFail("n2") == 1; }, absl::Minutes(1)));
  for (int i = 0; i < 10'000 && Leads(cluster, "n1"); ++i) {
    ASSERT_TRUE(cluster.Set("n2", absl::StrCat("key", i % 100), "1").ok());
  }
  ASSERT_FALSE(Leads(cluster, "n1"));
}

TEST(DiskSpeedTest, ANodeWhoseDiskHasRecoveredLeadsAgainInAnIdleCluster) {
  SimCluster cluster(/*seed=*/3);
  ASSERT_NO_FATAL_FAILURE(StartWithSlowDisk(cluster));
  EXPECT_FALSE(cluster.simulator().RunUntil([&] { return Leads(cluster, "n1"); }, absl::Minutes(1))) << "still slow";
  cluster.slowest_disk.clear();
  EXPECT_TRUE(cluster.simulator().RunUntil([&] { return Leads(cluster, "n1"); }, absl::Seconds(30)));
}

TEST(DiskSpeedTest, ACopyThatDiffersWithoutAnyErrorIsFoundAndReplaced) {
  SimCluster cluster(/*seed=*/2);
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return cluster.NodesMayFail("n1") == 1; }, absl::Minutes(1)));
  for (int i = 0; i < 50; ++i) EXPECT_TRUE(cluster.Set("n1", absl::StrCat("key", i), "right").ok());
  const auto equal = [&] { return DifferenceOfCopies(cluster.disks()).empty(); };
  ASSERT_TRUE(cluster.simulator().RunUntil(equal, absl::Seconds(10)));
  // One value of the third node changes by itself.
  MemoryStateDisk& states = *cluster.disks()[2]->states;
  const StateId state = MemoryLogStore(cluster.disks()[2]->logs).Copies().begin()->second.state;
  const std::string key = states.now().states.at(state).records.begin()->first;
  states.Do({.state = state, .change = {.writes = {{key, "wrong", 1}}}});
  ASSERT_NE(DifferenceOfCopies(cluster.disks()), "");
  EXPECT_TRUE(
      cluster.simulator().RunUntil([&] { return DifferenceOfCopies(cluster.disks()).empty(); }, absl::Minutes(20)));
  EXPECT_EQ(cluster.Get("n3", key), "right");
}

TEST(DiskSpeedTest, AWideShardGetsMoreTimeToBeComparedAndThenAPause) {
  SimCluster cluster(/*seed=*/2);
  cluster.shards = 1;
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return cluster.NodesMayFail("n1") == 1; }, absl::Minutes(1)));
  ASSERT_TRUE(cluster.Set("n1", "key", "right").ok());
  // The third node needs longer for its hashes than one request waits, and only they can outvote the second.
  cluster.Kill("n3");
  cluster.executor_options = {.blocking_min = absl::Seconds(40), .blocking_max = absl::Seconds(40)};
  cluster.Start("n3");
  cluster.simulator().RunFor(absl::Seconds(5));
  const auto state_on = [&](size_t node) { return MemoryLogStore(cluster.disks()[node]->logs).Copies().at(0).state; };
  const StateId wrong = state_on(1);
  cluster.disks()[1]->states->Do({.state = wrong, .change = {.writes = {{"key", "wrong", 1}}}});
  cluster.simulator().RunFor(absl::Minutes(5));
  EXPECT_NE(state_on(1), wrong);
  EXPECT_EQ(DifferenceOfCopies(cluster.disks()), "");

  const auto applied = [&] { return cluster.disks()[0]->states->now().states.at(state_on(0)).applied->point.index; };
  const raft::LogIndex before = applied();
  cluster.simulator().RunFor(absl::Minutes(3));
  EXPECT_EQ(applied(), before) << "each comparison is an entry";
}

}  // namespace
}  // namespace troupe::sim
