// The shard clocks of one node, and the checkpoint from which they resume after a restart.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_SHARD_CLOCKS_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_SHARD_CLOCKS_H_

#include <map>
#include <memory>
#include <string>

#include "kvstore/replica/host/shard_clock.h"
#include "kvstore/storage/log_store.h"

namespace troupe {

// Not thread-safe, though each clock is.
class ShardClocks {
 public:
  // A checkpoint that is stale or unreadable makes keys expire later, never earlier.
  ShardClocks(std::shared_ptr<ClusterClock> node_clock, const LogStore& logs);

  std::shared_ptr<ShardClock> Of(ShardId shard, Instant now);
  // For a replica that is erased. A later one of the shard learns the time from its leader.
  void Forget(ShardId shard) {
    saved_.erase(shard);
    clocks_.erase(shard);
  }
  // For LogStore::SaveShardClocks.
  std::string Checkpoint(Instant now) const;

 private:
  const std::shared_ptr<ClusterClock> node_clock_;
  std::map<ShardId, ClockReading> saved_;
  std::map<ShardId, std::shared_ptr<ShardClock>> clocks_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_SHARD_CLOCKS_H_
