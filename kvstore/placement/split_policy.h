// Decides how many shards a cluster should have, unless an operator has chosen the number. Pure.
//
// Few shards are fastest, since more requests share a log entry, and shards never merge. So the number doubles only
// when nodes would be idle, the load needs more cores than the replicas can use, a replica would take long to move, or
// a shard is about to grow too large to split on its disk. admin/auto_splitter.h applies the result.
#ifndef TROUPE_KVSTORE_PLACEMENT_SPLIT_POLICY_H_
#define TROUPE_KVSTORE_PLACEMENT_SPLIT_POLICY_H_

#include <cstdint>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/keyspace/shard_map.h"

namespace troupe {

struct ClusterSize {
  int storage_nodes = 0;
  int fewest_cores = 0;                       // of any storage node
  std::vector<uint64_t> shard_bytes = {};     // of all shards, or a sample
  double busy_cores = 0;                      // the CPU time per second of the busiest storage node
  uint64_t least_capacity = UINT64_MAX;       // the data that the smallest storage node can hold
  std::vector<double> busiest_replicas = {};  // the CPU time per second of each storage node's busiest replica
};

// For a new cluster that waits for this many nodes, or 0.
int InitialShards(int nodes);

// These return a complete doubling, from shards.size() to shards.max_size().
int ShardsForCluster(const ShardMap& shards, ClusterSize size);
// For data that will spread evenly.
int ShardsForBytes(const ShardMap& shards, uint64_t total_bytes);

// Ignores a need for more shards that passes within a minute.
class SustainedNeed {
 public:
  static constexpr Duration kMinDuration = absl::Minutes(1);

  // Returns the number that has been needed throughout, or else `present`.
  int Observe(int present, int needed, Instant now);

 private:
  Instant since_;
  int least_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_SPLIT_POLICY_H_
