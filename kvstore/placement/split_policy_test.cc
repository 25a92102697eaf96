#include "kvstore/placement/split_policy.h"

#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace troupe {
namespace {

ShardMap GrownTo(int size) { return ShardMap::Founding(3).WithSize(size); }

TEST(SplitPolicyTest, EachNodeBeyondThreeGetsTwoShards) {
  for (const auto& [nodes, shards] : {std::pair{0, 3}, {3, 3}, {4, 12}, {6, 12}, {7, 24}, {13, 48}, {1000, 768}}) {
    EXPECT_EQ(InitialShards(nodes), shards) << nodes;
  }
}

TEST(SplitPolicyTest, CoresCountUpToTwelveShards) {
  for (const auto& [cores, shards] : {std::pair{6, 3}, {7, 6}, {12, 6}, {13, 12}, {256, 12}}) {
    EXPECT_EQ(ShardsForCluster(GrownTo(3), {.storage_nodes = 3, .fewest_cores = cores, .busy_cores = 6.5}), shards)
        << cores;
  }
}

TEST(SplitPolicyTest, IdleCoresCauseNoSplit) {
  for (const auto& [busy, shards] : {std::pair{0.0, 3}, {3.0, 3}, {3.5, 6}, {6.5, 12}}) {
    EXPECT_EQ(ShardsForCluster(GrownTo(3), {.storage_nodes = 3, .fewest_cores = 64, .busy_cores = busy}), shards)
        << busy;
  }
}

int ShardsForReplicas(int shards, int cores, std::vector<double> busiest_replicas) {
  return ShardsForCluster(GrownTo(shards), {.storage_nodes = static_cast<int>(busiest_replicas.size()),
                                            .fewest_cores = cores,
                                            .busy_cores = 1.7,
                                            .busiest_replicas = std::move(busiest_replicas)});
}

TEST(SplitPolicyTest, BusyReplicasDoubleTheShardsOnceAtATimeUpToTwelve) {
  EXPECT_EQ(ShardsForReplicas(3, 16, {0.6, 0.6, 0.6}), 3);
  EXPECT_EQ(ShardsForReplicas(3, 16, {0.9, 0.2, 0.8}), 6);
  EXPECT_EQ(ShardsForReplicas(6, 16, {0.9, 0.9, 0.9}), 12);
  EXPECT_EQ(ShardsForReplicas(12, 256, {1, 1, 1}), 12);
}

TEST(SplitPolicyTest, BusyReplicasCauseNoSplitWithoutCoresForMoreLeaders) {
  EXPECT_EQ(ShardsForReplicas(3, 2, {1, 1, 1}), 3);
  EXPECT_EQ(ShardsForReplicas(3, 4, {1, 1, 1}), 6);
  EXPECT_EQ(ShardsForReplicas(6, 4, {1, 1, 1}), 6);
  EXPECT_EQ(ShardsForReplicas(3, 4, {1}), 3);
  const ClusterSize two_cores{.storage_nodes = 3, .fewest_cores = 2, .busiest_replicas = {1, 1, 1}};
  EXPECT_EQ(ShardsForCluster(ShardMap::Founding(1), two_cores), 1);
}

TEST(SplitPolicyTest, TheLeaderOfAHotKeyCausesNoSplit) {
  EXPECT_EQ(ShardsForReplicas(3, 64, {0.1, 1, 0.3}), 3);
  EXPECT_EQ(ShardsForReplicas(3, 64, {1, 0.3}), 3);
}

TEST(SplitPolicyTest, OnlyTheMedianShardsSizeCounts) {
  constexpr uint64_t kGiB = 1 << 30;
  EXPECT_EQ(ShardsForCluster(GrownTo(3), {.shard_bytes = {0, 99 * kGiB, kGiB / 4}}), 3);
  EXPECT_EQ(ShardsForCluster(GrownTo(3), {.shard_bytes = {99 * kGiB, 0, 99 * kGiB}}), 6);
  EXPECT_EQ(ShardsForCluster(ShardMap::Founding(2), {.shard_bytes = {99 * kGiB, 0}}), 2);
  EXPECT_EQ(ShardsForCluster(GrownTo(48), {.shard_bytes = {4 * kGiB}}), 48);
  EXPECT_EQ(ShardsForCluster(GrownTo(48), {.shard_bytes = {5 * kGiB}}), 96);
  EXPECT_EQ(ShardsForBytes(GrownTo(3), 2 * kGiB), 12);
  EXPECT_EQ(ShardsForBytes(GrownTo(3), 100 * kGiB), 48);
  EXPECT_EQ(ShardsForBytes(GrownTo(3), UINT64_MAX), 768);
}

TEST(SplitPolicyTest, OnSmallDisksTheFirstShardsSplitWhileTheyStillCan) {
  const auto shards_for = [](int shards, uint64_t shard_mib, uint64_t capacity_mib) {
    return ShardsForCluster(GrownTo(shards), {.shard_bytes = {shard_mib << 20}, .least_capacity = capacity_mib << 20});
  };
  EXPECT_EQ(shards_for(3, 100, 2000), 3);
  EXPECT_EQ(shards_for(3, 101, 2000), 6);
  EXPECT_EQ(shards_for(6, 101, 2000), 12);
  EXPECT_EQ(shards_for(12, 150, 2000), 12);
  EXPECT_EQ(shards_for(3, 64, 0), 3) << "a disk that other programs have filled splits no small shard";
}

TEST(SplitPolicyTest, ADoublingIsCompletedAndNeverUndone) {
  EXPECT_EQ(ShardsForCluster(GrownTo(7), {}), 12);
  EXPECT_EQ(ShardsForCluster(ShardMap::Founding(64), {.storage_nodes = 5}), 64);
}

TEST(SplitPolicyTest, ANeedMustLastAMinute) {
  SustainedNeed need;
  const auto at = [](int seconds) { return Instant() + absl::Seconds(seconds); };
  EXPECT_EQ(need.Observe(3, 12, at(100)), 3);
  EXPECT_EQ(need.Observe(3, 3, at(150)), 3);
  EXPECT_EQ(need.Observe(3, 12, at(160)), 3);
  EXPECT_EQ(need.Observe(3, 24, at(219)), 3);
  EXPECT_EQ(need.Observe(3, 24, at(220)), 12);
  EXPECT_EQ(need.Observe(12, 24, at(230)), 12);
}

}  // namespace
}  // namespace troupe
