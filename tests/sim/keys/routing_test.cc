// Requests reach their shards through nodes that do not hold them, while replicas move, and around a broken link.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using Names = std::vector<std::string>;

// Without any fault. A simulated disk stalls now and then.
constexpr Duration kLongestRequest = Milliseconds(300);

Router& RouterOf(SimCluster& cluster, std::string_view node) { return cluster.node(std::string(node))->kv().router(); }

// The node that leads each shard, as `node` sees it.
Names Leaders(SimCluster& cluster, const std::string& node) {
  const Routes& routes = RouterOf(cluster, node).routes();
  Names leaders;
  for (const ShardId shard : cluster.shard_map().shards()) leaders.push_back(routes.NodeNameOf(routes.LeaderOf(shard)));
  return leaders;
}

// Whether nothing moves, and `count` nodes lead shards as the map prefers.
bool IsBalanced(SimCluster& cluster, size_t count) {
  const Routes& routes = RouterOf(cluster, "n1").routes();
  std::set<uint32_t> leaders;
  for (const auto map = routes.shared_map(); const auto& [shard, group] : map->groups) {
    if (group.Moving() || routes.LeaderOf(shard) != group.leader) return false;
    if (shard != kMapShard) leaders.insert(NodeOf(group.leader));
  }
  return leaders.size() == count;
}

bool AwaitBalance(SimCluster& cluster, size_t count) {
  for (int i = 0; i < 600 && !IsBalanced(cluster, count); ++i) cluster.simulator().RunFor(Milliseconds(100));
  return IsBalanced(cluster, count);
}

// Three nodes with replicas. A node called "app" gets none.
void StartThree(SimCluster& cluster) {
  cluster.placement = [](const std::string& node) { return PlacementSettings{.storage = node != "app"}; };
  for (const char* node : {"n1", "n2", "n3"}) cluster.Start(node);
  ASSERT_TRUE(AwaitBalance(cluster, 3));
}

void StartApp(SimCluster& cluster) {
  cluster.Start("app");
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return cluster.ready("app"); }, Seconds(10)));
}

std::string KeyOf(SimCluster& cluster, ShardId shard) {
  std::string key = "k";
  while (cluster.shard_map().ShardOf(key) != shard) key += "k";
  return key;
}

// A write and a read of every shard through each node, once in each `period`.
Plan Load(SimCluster& cluster, const Names& nodes, Duration from, Duration until, Duration period) {
  Plan plan;
  for (Duration at = from; at < until; at += period) {
    for (const ShardId shard : cluster.shard_map().shards()) {
      const std::string key = KeyOf(cluster, shard);
      for (const std::string& node : nodes) {
        plan.push_back({at, node, "set", {key, "v"}});
        plan.push_back({at, node, "get", {key}});
      }
    }
  }
  return plan;
}

bool Succeeded(const Operation& operation) { return operation.status.ok() || absl::IsNotFound(operation.status); }

// The summaries of the node's problems with links.
std::string LinkProblems(SimCluster& cluster, const std::string& node) {
  std::string text;
  for (const auto& [subject, problem] : cluster.node(node)->health().Problems()) {
    if (absl::StartsWith(subject, "link")) text += problem.summary;
  }
  return text;
}

TEST(RoutingTest, ANodeWithoutReplicasLearnsLeadersWithoutAsking) {
  SimCluster cluster(/*seed=*/1);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  ASSERT_NO_FATAL_FAILURE(StartApp(cluster));
  const auto agrees = [&] { return Leaders(cluster, "app") == Leaders(cluster, "n1"); };
  EXPECT_TRUE(cluster.simulator().RunUntil(agrees, Seconds(3)));
  cluster.Kill("n2");
  cluster.simulator().RunFor(Seconds(3));
  EXPECT_TRUE(agrees());
  EXPECT_EQ(std::ranges::count(Leaders(cluster, "app"), "n2"), 0);
}

TEST(RoutingTest, AWrongLeaderCostsRoundTripsAndNoPause) {
  SimCluster cluster(/*seed=*/2);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  ASSERT_NO_FATAL_FAILURE(StartApp(cluster));
  cluster.simulator().RunFor(Seconds(2));
  Routes& routes = RouterOf(cluster, "app").routes();
  for (const ShardId shard : cluster.shard_map().shards()) {
    const Routes::Leader leader = routes.LeaderWithTerm(shard);
    routes.SetLedBy(NodeOf(leader.replica) % 3 + 1, {{shard, leader.term + 1}});
    ASSERT_NE(routes.LeaderOf(shard), leader.replica);
    const Instant called = cluster.simulator().Now();
    EXPECT_EQ(cluster.Get("app", KeyOf(cluster, shard)), "<NOT_FOUND>");
    EXPECT_LT(cluster.simulator().Now() - called, Milliseconds(6));
    EXPECT_EQ(routes.LeaderOf(shard), leader.replica);
  }
}

TEST(RoutingTest, ANodeWithoutAMapRefusesListings) {
  SimCluster cluster(/*seed=*/3);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  cluster.Start("n4");
  Router& router = RouterOf(cluster, "n4");
  std::optional<absl::Status> listed;
  router.List({.max_entries = 10}, Seconds(5)).Then([&](const auto& page) { listed = page.status(); });
  EXPECT_TRUE(absl::IsUnavailable(router.BeginScan({.max_entries = 10}).status()));
  ASSERT_TRUE(cluster.simulator().RunUntil([&] { return listed.has_value(); }, Seconds(6)));
  EXPECT_TRUE(absl::IsUnavailable(*listed)) << *listed;
}

TEST(RoutingTest, WritesThatFinishBetweenTwoTicksCauseNoElection) {
  SimCluster cluster(/*seed=*/4);
  cluster.make_disk = [] { return std::make_unique<SteadyDisk>(); };
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  const auto terms = [&] {
    uint64_t sum = 0;
    const Routes& routes = RouterOf(cluster, "n1").routes();
    for (const ShardId shard : cluster.shard_map().shards()) sum += routes.LeaderWithTerm(shard).term.value();
    return sum;
  };
  const uint64_t before = terms();
  // One of these pauses puts the second write just before the shard would become quiescent.
  for (int pause_ms = 900; pause_ms < 1300; pause_ms += 20) {
    cluster.Run(Load(cluster, {"n1"}, Seconds(3), Seconds(3) + Milliseconds(pause_ms + 1), Milliseconds(pause_ms)));
  }
  EXPECT_EQ(terms(), before);
}

class RebalanceTest : public ::testing::TestWithParam<int> {};

TEST_P(RebalanceTest, NoRequestFailsOrWaitsLongWhileReplicasMove) {
  SimCluster cluster(GetParam());
  cluster.make_disk = [] { return std::make_unique<SteadyDisk>(); };
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  ASSERT_NO_FATAL_FAILURE(StartApp(cluster));
  std::vector<Duration> times;
  const auto load = [&] {
    for (const Operation& done : cluster.Run(Load(cluster, {"n1", "app"}, Seconds(0), Seconds(1), Milliseconds(20)))) {
      EXPECT_TRUE(Succeeded(done)) << done.status;
      times.push_back(done.returned - done.called);
    }
  };
  const auto p99 = [&] {
    std::ranges::sort(times);
    return times[times.size() * 99 / 100];
  };
  load();
  const Duration quiet = p99();
  times.clear();
  cluster.Start("n4");
  cluster.Start("n5");
  for (int i = 0; i < 60 && !IsBalanced(cluster, 5); ++i) load();
  ASSERT_TRUE(IsBalanced(cluster, 5));
  EXPECT_LT(p99(), 3 * quiet);
  EXPECT_LT(times.back(), 2 * kLongestRequest);
}

TEST_P(RebalanceTest, VerificationFindsNothingWhileReplicasMove) {
  SimCluster cluster(GetParam());
  cluster.max_log_bytes = 1 << 20;  // a member that catches up by a snapshot would skip the mark
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  cluster.Start("n4");
  cluster.Start("n5");
  int64_t while_moving = 0;
  for (int i = 0; i < 100; ++i) {
    while_moving += std::ranges::count_if(cluster.node("n1")->map().groups, [](const auto& entry) {
      return entry.first != kMapShard && entry.second.Moving();
    });
    int answers = 0;
    for (const ShardId shard : cluster.shard_map().shards()) {
      kv::v1::VerifyShardRequest request;
      request.set_shard(cluster.shard_map().PositionOf(shard));
      cluster.node("n1")->backup().VerifyShard(request, Seconds(5), [&](const auto& answer) {
        ++answers;
        ASSERT_TRUE(answer.ok()) << answer.status();
        EXPECT_GT(answer->copies_size(), 0);
        for (const auto& copy : answer->copies()) {
          EXPECT_EQ(copy.error(), "");
          EXPECT_EQ(copy.first_slots_size(), 0);
        }
      });
    }
    ASSERT_TRUE(cluster.simulator().RunUntil([&] { return answers == cluster.shard_map().size(); }, Seconds(6)));
    cluster.simulator().RunFor(Milliseconds(10));
  }
  EXPECT_TRUE(AwaitBalance(cluster, 5));
  EXPECT_GT(while_moving, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RebalanceTest, ::testing::Range(1, 4));

enum class Loss : uint8_t { kForward, kBackward, kBothWays };

// The seed also chooses the link, and whether the shards are quiescent when it breaks.
class BrokenLinkTest : public ::testing::TestWithParam<std::tuple<Loss, int>> {};

TEST_P(BrokenLinkTest, AllThreeNodesServeEveryKeyWithinThreeSeconds) {
  const auto [loss, seed] = GetParam();
  const Names all = {"n1", "n2", "n3"};
  const std::string& one = all[seed % 3];
  const std::string& other = all[(seed + 1) % 3];
  const std::string& third = all[(seed + 2) % 3];
  SimCluster cluster(seed);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  cluster.simulator().RunFor(Seconds(3) + seed * Milliseconds(37));
  if (loss != Loss::kBackward) cluster.network().Cut(one + ":7101", other + ":7101");
  if (loss != Loss::kForward) cluster.network().Cut(other + ":7101", one + ":7101");
  const Instant cut = cluster.simulator().Now();
  const Duration first = seed % 2 == 0 ? Seconds(0) : Seconds(3) - kLongestRequest;
  for (const Operation& done : cluster.Run(Load(cluster, all, first, Seconds(15), Milliseconds(400)))) {
    ASSERT_TRUE(Succeeded(done)) << done.line.node << ": " << done.status;
    ASSERT_LE(done.returned - cut, std::max(Seconds(3), done.called - cut + kLongestRequest)) << done.line.node;
  }
  EXPECT_EQ(Leaders(cluster, third), Names(cluster.shard_map().size(), third));
  EXPECT_EQ(LinkProblems(cluster, one),
            absl::StrCat("node ", one, " and node ", other, " are both up, but cannot reach each other"));
  EXPECT_EQ(LinkProblems(cluster, third), "");
  cluster.Heal();
  EXPECT_TRUE(AwaitBalance(cluster, 3));
  EXPECT_EQ(LinkProblems(cluster, one), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, BrokenLinkTest,
                         ::testing::Combine(::testing::Values(Loss::kForward, Loss::kBackward, Loss::kBothWays),
                                            ::testing::Range(1, 7)));

TEST(LinkTest, ACrashARestartAndAPauseAreNoBrokenLink) {
  SimCluster cluster(/*seed=*/4);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  const auto reported = [&] { return !(LinkProblems(cluster, "n1") + LinkProblems(cluster, "n3")).empty(); };
  for (const Duration down : {Milliseconds(10), Milliseconds(700), Seconds(6)}) {
    cluster.Kill("n2");
    EXPECT_FALSE(cluster.simulator().RunUntil(reported, down));
    cluster.Start("n2");
    EXPECT_FALSE(cluster.simulator().RunUntil(reported, Seconds(6)));
    cluster.Freeze("n2", down);
    EXPECT_FALSE(cluster.simulator().RunUntil(reported, down + Seconds(6)));
  }
}

TEST(LinkTest, ANodeWithoutReplicasServesEveryKeyDespiteABrokenLink) {
  for (const Loss loss : {Loss::kForward, Loss::kBackward, Loss::kBothWays}) {
    SimCluster cluster(/*seed=*/6);
    ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
    ASSERT_NO_FATAL_FAILURE(StartApp(cluster));
    cluster.simulator().RunFor(Seconds(3));
    if (loss != Loss::kBackward) cluster.network().Cut("n1:7101", "app:7101");
    if (loss != Loss::kForward) cluster.network().Cut("app:7101", "n1:7101");
    for (const Operation& done : cluster.Run(Load(cluster, {"app"}, Seconds(3), Seconds(8), Milliseconds(400)))) {
      ASSERT_TRUE(Succeeded(done)) << done.status;
    }
    EXPECT_EQ(LinkProblems(cluster, "app"), "node app and node n1 are both up, but cannot reach each other");
    EXPECT_EQ(LinkProblems(cluster, "n1"), "node n1 and node app are both up, but cannot reach each other");
    EXPECT_EQ(LinkProblems(cluster, "n2"), "");
    cluster.Heal();
    EXPECT_TRUE(AwaitBalance(cluster, 3));
  }
}

TEST(LinkTest, WhenNoNodeIsFitTheLeadersGoOnServing) {
  SimCluster cluster(/*seed=*/5);
  ASSERT_NO_FATAL_FAILURE(StartThree(cluster));
  ASSERT_NO_FATAL_FAILURE(StartApp(cluster));
  cluster.simulator().RunFor(Seconds(2));
  // Only heartbeats are lost, so every shard keeps its quorum.
  cluster.network().CutLane("n1:7101", "n2:7101", Lane::kBeats);
  cluster.network().CutLane("n2:7101", "n3:7101", Lane::kBeats);
  for (const Operation& done : cluster.Run(Load(cluster, {"app"}, Seconds(3), Seconds(10), Milliseconds(400)))) {
    ASSERT_TRUE(Succeeded(done)) << done.status;
    ASSERT_LT(done.returned - done.called, kLongestRequest);
  }
  for (const char* node : {"n1", "n2", "n3"}) EXPECT_NE(LinkProblems(cluster, node), "") << node;
}

}  // namespace
}  // namespace troupe::sim
