// Many shards over three nodes, in which nothing happens for a while: they rest (kvstore/replica/host/beats.h).
// Whatever goes wrong then, each shard must answer again soon.
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/actor.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/replica.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

constexpr ShardId kShards = 64;
// The time of an election, and what it takes until somebody asks for one.
constexpr Duration kTakesOver = absl::Milliseconds(2500);

class QuietShardsTest : public ::testing::Test {
 protected:
  QuietShardsTest() {
    cluster_.shards = kShards;
    for (const char* node : kNodes) cluster_.Start(node);
    AwaitQuiet();
  }

  // Runs until all shards have three copies and rest. Then the map group alone speaks on the lane of Raft.
  void AwaitQuiet() {
    const auto quiet = [&] {
      const uint64_t before = cluster_.network().bytes_sent(Lane::kRaft);
      cluster_.simulator().RunFor(absl::Seconds(1));
      return cluster_.network().bytes_sent(Lane::kRaft) - before < 8000 && cluster_.NodesMayFail("n1") == 1;
    };
    ASSERT_TRUE(cluster_.simulator().RunUntil(quiet, absl::Seconds(30)));
  }

  // Writes to every shard through this node, and returns how long all of that took.
  Duration WriteToAll(const std::string& node) {
    const Instant begun = cluster_.simulator().Now();
    for (ShardId shard = 0; shard < kShards; ++shard) {
      const absl::Status set = cluster_.Set(node, KeyOf(shard), "value").status();
      EXPECT_TRUE(set.ok()) << ShardName(shard) << ": " << set;
    }
    return cluster_.simulator().Now() - begun;
  }

  static std::string KeyOf(ShardId shard) {
    static const ShardMap& map = *new ShardMap(ShardMap::Founding(kShards));
    for (int i = 0;; ++i) {
      std::string key = absl::StrCat("key", i);
      if (map.ShardOf(key) == shard) return key;
    }
  }

  // The node that leads the shard; empty if none does.
  std::string LeaderOf(ShardId shard) {
    for (const char* node : kNodes) {
      std::optional<bool> leads;
      Copy(shard, node).Ask(GetShardState{}, absl::Seconds(1)).Then([&](const absl::StatusOr<ShardState>& state) {
        leads = state.ok();
      });
      cluster_.simulator().RunUntil([&] { return leads.has_value(); }, absl::Seconds(2));
      if (leads == true) return node;
    }
    return "";
  }

  Address<Replica> Copy(ShardId shard, const std::string& node) {
    return *cluster_.node(node)->system().Lookup<Replica>(ReplicaName(shard, node));
  }
  void Fail(const Address<Replica>& replica) {
    auto& cell = static_cast<LocalCell&>(*replica.cell());
    cell.PostToIncarnation(cell.incarnation(), [] { throw std::runtime_error("planted"); });
  }

  static constexpr const char* kNodes[] = {"n1", "n2", "n3"};
  SimCluster cluster_{1};
};

TEST_F(QuietShardsTest, TheFirstWriteAfterQuietIsAsFastAsAnyOther) {
  const Duration first = WriteToAll("n1");
  EXPECT_LT(first, 1.5 * WriteToAll("n1"));
  AwaitQuiet();
}

TEST_F(QuietShardsTest, NoShardChangesItsLeader) {
  // The first leaders make way for those that the map prefers.
  cluster_.simulator().RunFor(absl::Seconds(20));
  std::vector<std::string> leaders;
  for (ShardId shard = 0; shard < kShards; ++shard) leaders.push_back(LeaderOf(shard));
  cluster_.simulator().RunFor(absl::Minutes(5));
  for (ShardId shard = 0; shard < kShards; ++shard) EXPECT_EQ(LeaderOf(shard), leaders[shard]) << ShardName(shard);
}

TEST_F(QuietShardsTest, WhenANodeDiesOthersLeadItsShards) {
  for (const std::string victim : kNodes) {
    cluster_.Kill(victim);
    EXPECT_LT(WriteToAll(victim == "n1" ? "n2" : "n1"), kTakesOver);
    cluster_.Start(victim);
    AwaitQuiet();
  }
}

TEST_F(QuietShardsTest, ANodeThatStopsForGoodIsReplacedThoughItsConnectionsStand) {
  cluster_.Freeze("n2", absl::Seconds(10));
  EXPECT_LT(WriteToAll("n1"), kTakesOver);
  cluster_.simulator().RunFor(absl::Seconds(10));
  AwaitQuiet();
}

TEST_F(QuietShardsTest, ANodeThatIsBackBeforeItsNextBeatLeavesNoShardWithoutALeader) {
  for (const std::string bounced : kNodes) {
    cluster_.Kill(bounced);
    cluster_.Start(bounced);
    EXPECT_LT(WriteToAll(bounced == "n1" ? "n2" : "n1"), kTakesOver);
    AwaitQuiet();
  }
}

TEST_F(QuietShardsTest, WhenALeaderAloneDiesItsShardAloneIsWithoutAnswerForAMoment) {
  const std::string leader = LeaderOf(7);
  Fail(Copy(7, leader));
  EXPECT_LT(WriteToAll(leader == "n1" ? "n2" : "n1"), kTakesOver);
}

// For the others this is the same as a replica that hangs.
TEST_F(QuietShardsTest, ALeaderThatTakesNothingMoreIsNotCoveredForByItsNode) {
  const std::string leader = LeaderOf(7);
  Copy(7, leader).Stop();
  // Its node may have a lot to do, so the others are patient for a while.
  cluster_.simulator().RunFor(Beats::kTouched);
  EXPECT_LT(WriteToAll(leader == "n1" ? "n2" : "n1"), kTakesOver);
}

TEST_F(QuietShardsTest, ACutInOneDirectionLeavesNoShardWithoutALeader) {
  for (const std::string from : kNodes) {
    for (const std::string to : kNodes) {
      if (from == to) continue;
      cluster_.network().Cut(from + ":7101", to + ":7101");
      cluster_.simulator().RunFor(absl::Seconds(5));
      const std::string third = from != "n1" && to != "n1" ? "n1" : from != "n2" && to != "n2" ? "n2" : "n3";
      EXPECT_LT(WriteToAll(third), absl::Seconds(1)) << from << " does not reach " << to;
      cluster_.Heal();
      AwaitQuiet();
    }
  }
}

TEST_F(QuietShardsTest, ALeaderWhoseBeatsArriveButNotItsEntriesIsReplaced) {
  // The connections do not break, which would tell the others.
  cluster_.network().model().patience = absl::Hours(1);
  for (const char* other : {"n2", "n3"})
    cluster_.network().CutLane("n1:7101", absl::StrCat(other, ":7101"), Lane::kRaft);
  (void)cluster_.Set("n2", KeyOf(0), "value");
  cluster_.simulator().RunFor(absl::Seconds(10));
  for (ShardId shard = 0; shard < kShards; ++shard) (void)cluster_.Set("n2", KeyOf(shard), "value");
  EXPECT_LT(WriteToAll("n2"), absl::Seconds(1));
}

}  // namespace
}  // namespace troupe::sim
