#include "kvstore/placement/split_policy.h"

#include <algorithm>
#include <utility>

#include "absl/functional/function_ref.h"

namespace troupe {
namespace {

constexpr int kSmallestCluster = 3;  // nodes, and shards
constexpr int kShardsPerNode = 2;
// A shard applies its log on one core.
constexpr int kCoresPerShard = 2;
constexpr double kBusyCoresPerShard = 1;
constexpr int kMaxShardsForCores = 12;
// A replica that never rests reports less than one core, since taking messages from its mailbox is not counted.
constexpr double kBusyReplicaCores = 0.7;

// At the default --snapshot-rate, such a replica moves in 4 s, or in about a minute.
uint64_t MaxShardBytes(int shards) { return shards < 48 ? uint64_t{256} << 20 : uint64_t{4} << 30; }

// A split needs spare space for a copy of its shard, so 3 shards can no longer split on a disk that is 70% full. They
// must begin much earlier, since writes continue through the delay and all three splits. With 12 shards, a tenth of the
// disk is enough.
bool OutgrowsDisk(int shards, uint64_t shard_bytes, uint64_t capacity) {
  constexpr int kEnoughShards = 12;
  constexpr uint64_t kShardsInCapacity = 20;
  constexpr uint64_t kMinShardBytes = 64 << 20;
  return shards < kEnoughShards && shard_bytes > std::max(capacity / kShardsInCapacity, kMinShardBytes);
}

// Of an even number of values, it is the lower of the two in the middle.
template <typename T>
T LowerMedian(std::vector<T> values) {
  std::ranges::sort(values);
  return values.empty() ? T() : values[(values.size() - 1) / 2];
}

// A leader serves all reads of its shard on one core, so it can be the limit of a node that is mostly idle.
bool ReplicasLimitLoad(int shards, const ClusterSize& size) {
  // Each leader keeps about one more core busy with its connections.
  const bool has_idle_cores =
      size.fewest_cores > kCoresPerShard && size.fewest_cores * size.storage_nodes > kCoresPerShard * shards;
  // No split divides a hot key or tag. Those overload the leader on one node, so the median node counts.
  return shards < kMaxShardsForCores && has_idle_cores && LowerMedian(size.busiest_replicas) > kBusyReplicaCores;
}

int FirstDoubling(const ShardMap& shards, absl::FunctionRef<bool(int)> is_too_few) {
  int count = shards.founding();
  while (count < shards.max_size() && (count < shards.size() || is_too_few(count))) count *= 2;
  return count;
}

}  // namespace

int InitialShards(int nodes) {
  return ShardsForCluster(ShardMap::Founding(kSmallestCluster), {.storage_nodes = nodes});
}

int ShardsForCluster(const ShardMap& shards, ClusterSize size) {
  // No split divides a large tag or keyspace. So the median counts, and is measured again after each doubling.
  const uint64_t median = LowerMedian(std::move(size.shard_bytes));
  return FirstDoubling(shards, [&](int count) {
    const bool for_nodes = size.storage_nodes > kSmallestCluster && count < kShardsPerNode * size.storage_nodes;
    // Splits cannot be undone, so idle cores alone are no reason for one.
    const bool for_cores = count < kMaxShardsForCores && size.fewest_cores > kCoresPerShard * count &&
                           size.busy_cores > kBusyCoresPerShard * count;
    const bool for_data =
        count == shards.size() && (median > MaxShardBytes(count) || OutgrowsDisk(count, median, size.least_capacity));
    const bool for_replicas = count == shards.size() && ReplicasLimitLoad(count, size);
    return for_nodes || for_cores || for_data || for_replicas;
  });
}

int ShardsForBytes(const ShardMap& shards, uint64_t total_bytes) {
  return FirstDoubling(shards, [&](int count) { return total_bytes / count > MaxShardBytes(count); });
}

int SustainedNeed::Observe(int present, int needed, Instant now) {
  least_ = std::min(least_, needed);
  if (least_ <= present) {
    since_ = now;
    least_ = needed;
  }
  return now - since_ >= kMinDuration ? least_ : present;
}

}  // namespace troupe
