// Scans several replicas of one node, for the price of one request, one thread hop and one cursor. They share one round
// trip (read_rounds.h), in which leaders confirm their leadership, and followers get their read indexes.
#ifndef TROUPE_KVSTORE_STORE_NODE_SCAN_H_
#define TROUPE_KVSTORE_STORE_NODE_SCAN_H_

#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/actor.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/replica.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

using ShardScans = std::vector<std::pair<ShardId, ScanResult>>;

// A linearizable scan of each shard. The answer leaves out those that this node lacks, lags in or cannot read in time,
// and those beyond kMaxPageBytes in all. The caller asks their leaders, which also report their errors.
struct ScanShards {
  using Result = ShardScans;
  ScanRequest request;  // its shard is ignored
  std::vector<ShardId> shards;
  SkipHint skip = {};
};

// A shard that takes longer to confirm may have lost its quorum, and should not hold up the others.
inline constexpr Duration kConfirmTimeout = absl::Milliseconds(200);
// No scan of a shard begins later than this, so that the caller gets what is done before it gives up.
inline constexpr Duration kLastScanBegins = absl::Milliseconds(300);
// A node that hangs delays a listing by this much. An election for its shards takes longer.
inline constexpr Duration kNodeScanTimeout = absl::Milliseconds(400);

using ConfirmedShards = std::vector<std::pair<ShardId, ConfirmedState>>;

// Scans on a background thread. The result arrives on any thread.
Future<ShardScans> ScanReplicas(Executor& executor, StateStore& states, const ShardMap& map,
                                const std::vector<std::pair<ShardId, Address<Replica>>>& replicas, ScanShards scan);
// May wait for the disk. Stops when `has_time` returns false.
ShardScans ScanConfirmed(StateStore& states, const ShardMap& map, ConfirmedShards shards, const ScanRequest& request,
                         const SkipHint& skip, absl::FunctionRef<bool()> has_time);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_NODE_SCAN_H_
