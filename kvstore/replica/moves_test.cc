// Real replicas follow their targets, under the simulator.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/replica/test_replicas.h"

namespace troupe {
namespace {

using Nodes = std::vector<int>;

std::vector<raft::ReplicaId> ReplicasOn(const Nodes& nodes) {
  std::vector<raft::ReplicaId> ids;
  for (const int node : nodes) ids.push_back(MakeReplicaId(static_cast<uint32_t>(node), 1));
  return ids;
}

// Six nodes, of which the first `voters` vote at first.
class MovingShard : public ReplicaCluster {
 public:
  MovingShard(int voters, uint64_t seed) : ReplicaCluster(voters, seed) {
    for (int node = voters + 1; node <= kNodes; ++node) AddEmpty(node);
    EXPECT_TRUE(Set("k", "v").ok());
  }

  void Want(const Nodes& nodes, uint64_t epoch, const Nodes& drained = {}) {
    const std::vector<raft::ReplicaId> ids = ReplicasOn(nodes);
    for (int node = 1; node <= kNodes; ++node) {
      if (up(node)) replica(node).Tell(WantedCopies{ids, ids.back(), epoch, ReplicasOn(drained)});
    }
  }

  // Whether a leader reports exactly these voters at this epoch in time.
  bool Settles(const Nodes& nodes, uint64_t epoch, Duration limit = absl::Seconds(10)) {
    const Instant deadline = simulator().Now() + limit;
    for (; simulator().Now() < deadline; simulator().RunFor(absl::Milliseconds(5))) {
      for (const int node : nodes) {
        if (!up(node)) continue;
        const absl::StatusOr<ShardState> state = Ask(node, GetShardState{});
        if (!state.ok() || state->settled_epoch != epoch) continue;
        if (StateOf(node).first.point.configuration == raft::Configuration{ReplicasOn(nodes)}) return true;
      }
    }
    return false;
  }

 private:
  static constexpr int kNodes = 6;
};

TEST(MovesTest, AShardFollowsEveryKindOfTargetAndKeepsItsData) {
  // The later targets add replicas again that were removed before.
  const std::vector<Nodes> targets = {{2}, {1, 2, 3}, {1, 2, 3, 4, 5}, {3, 4, 5}, {1, 2, 6}, {1, 2, 3}, {1, 2, 6}, {4}};
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    MovingShard shard(1, seed);
    uint64_t epoch = 0;
    for (const Nodes& target : targets) {
      const std::string key = absl::StrCat("k", ++epoch);
      ASSERT_TRUE(shard.Set(key, "v").ok());
      if (seed % 2 == 0) shard.CutLog(shard.Leader(), /*flush_first=*/true);  // new replicas then need a snapshot
      shard.Want(target, epoch);
      ASSERT_TRUE(shard.Settles(target, epoch)) << "seed " << seed << ", epoch " << epoch;
    }
    for (; epoch > 0; --epoch) EXPECT_EQ(shard.Get(4, absl::StrCat("k", epoch)), "v") << seed;
  }
}

TEST(MovesTest, AMoveOfTheLeaderNeedsNoTick) {
  MovingShard shard(3, 1);
  const int leader = shard.Leader();
  Nodes target = {1, 2, 3, 4};
  std::erase(target, leader);
  shard.StopTicks();
  shard.Want(target, 1);
  EXPECT_TRUE(shard.Settles(target, 1));
}

TEST(MovesTest, WithoutAnEpochTheMembersFollowTheMap) {
  MovingShard shard(1, 1);
  shard.Want({1, 2, 3}, 0);
  EXPECT_TRUE(shard.Settles({1, 2, 3}, 0));
  shard.Kill(3);
  shard.Want({1, 2, 4}, 0);
  EXPECT_TRUE(shard.Settles({1, 2, 4}, 0));
}

TEST(MovesTest, ALeaderWithAnOldMapDoesNotUndoAMove) {
  for (const uint64_t old_epoch : {0, 1}) {
    MovingShard shard(3, 1);
    shard.Want({1, 2, 4}, 2);
    ASSERT_TRUE(shard.Settles({1, 2, 4}, 2));
    shard.Restart(shard.Leader());
    shard.Want({1, 2, 3}, old_epoch);
    shard.simulator().RunFor(absl::Seconds(10));
    EXPECT_TRUE(shard.Settles({1, 2, 4}, 2));
  }
}

TEST(MovesTest, AMoveToADeadNodeCanBeCancelled) {
  MovingShard shard(3, 1);
  shard.Kill(4);
  shard.Want({1, 2, 4}, 1);
  EXPECT_FALSE(shard.Settles({1, 2, 4}, 1, absl::Seconds(3)));
  EXPECT_EQ(shard.StateOf(1).first.point.configuration, (raft::Configuration{ReplicasOn({1, 2, 3}), ReplicasOn({4})}));
  shard.Want({1, 2, 3}, 2);
  EXPECT_TRUE(shard.Settles({1, 2, 3}, 2));
}

TEST(MovesTest, AMoveSurvivesTheLeaderAtAnyPoint) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    MovingShard shard(3, seed);
    const int leader = shard.Leader();
    shard.Want({3, 4, 5}, 1);
    shard.simulator().RunFor(absl::Milliseconds(seed));
    shard.Kill(leader);
    ASSERT_TRUE(shard.Settles({3, 4, 5}, 1)) << seed;
    EXPECT_EQ(shard.Get(shard.Leader(), "k"), "v") << seed;
  }
}

TEST(MovesTest, ADrainedLeaderHandsOverAtOnceAndForGood) {
  MovingShard shard(3, 1);
  const int leader = shard.Leader(), other = leader % 3 + 1, preferred = other % 3 + 1;
  shard.Want({leader, other, preferred}, 0, /*drained=*/{leader, preferred});
  for (const Duration wait : {absl::Milliseconds(100), absl::Seconds(20)}) {
    shard.simulator().RunFor(wait);
    EXPECT_TRUE(shard.Ask(other, GetShardState{}).ok());
  }
}

TEST(MovesTest, AStoppedReplicaFailsItsCallersWithErrorsThatAreRetried) {
  MovingShard shard(3, 1);
  const int leader = shard.Leader();
  shard.Cut(leader);
  std::vector<absl::StatusCode> codes;
  for (const int node : {leader, 4}) {
    shard.replica(node).Ask(OneWrite({"k", "w"}), absl::Seconds(5)).Then([&](const auto& written) {
      codes.push_back(written.status().code());
    });
    shard.simulator().RunFor(absl::Milliseconds(10));
    shard.replica(node).Stop();
    shard.simulator().RunFor(absl::Milliseconds(10));
  }
  // The leader had proposed its write. The other replica was still waiting for a leader.
  EXPECT_EQ(codes, (std::vector{absl::StatusCode::kUnknown, absl::StatusCode::kUnavailable}));
}

}  // namespace
}  // namespace troupe
