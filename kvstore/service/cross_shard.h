// What the services need from kvstore/txn: the calls that are atomic across shards.
#ifndef TROUPE_KVSTORE_SERVICE_CROSS_SHARD_H_
#define TROUPE_KVSTORE_SERVICE_CROSS_SHARD_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

// Pinned views of all shards at one point in time. Each lasts for a minute after its last use.
struct ClusterSnapshot {
  // `map` is any map of the cluster.
  ShardId ShardAt(size_t position, const ShardMap& map) const {
    return map.WithSize(static_cast<int>(shards.size())).ShardAt(static_cast<int>(position));
  }

  uint64_t token = 0;              // that of its barrier
  std::vector<ScanResult> shards;  // in slot order, with `view`, `revision` and `has_system_rows`
};

// Its views are dropped soon after the last reference has gone.
using SharedSnapshot = std::shared_ptr<const ClusterSnapshot>;

// Thread-safe.
class CrossShardCalls {
 public:
  virtual ~CrossShardCalls() = default;

  // As Router::Write, for a transaction or an atomic batch whose keys are in several shards of `map`. It is one pass
  // (replan.h), so the request has its ID, and may get a SplitError.
  virtual Future<std::vector<WriteOutcome>> Commit(WriteKeys request, const ShardMap& map, Duration timeout) = 0;
  // Reads the keys at one point in time. Each read asks for all of its value, or for none. kOutOfRange if those values
  // exceed kMaxPageBytes together.
  virtual Future<std::vector<KeyReading>> ReadAtomically(std::vector<ReadKey> reads, Duration timeout) = 0;
  virtual Future<ClusterSnapshot> OpenSnapshot(Duration timeout) = 0;
  // Returns the next snapshot that this node begins to take, so it has every write that was acknowledged before the
  // call. A cluster takes only one at a time, so all calls that wait for it get the same one.
  virtual Future<SharedSnapshot> ShareSnapshot(Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_CROSS_SHARD_H_
