// Scans for coroutines.
#ifndef TROUPE_KVSTORE_LEASES_SHARD_SCAN_H_
#define TROUPE_KVSTORE_LEASES_SHARD_SCAN_H_

#include <optional>

#include "actor/base/time.h"
#include "actor/message/task.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

class Router;

// In place of a shard: whichever has the tag of the request's keys, also after a split.
inline constexpr std::optional<ShardId> kShardOfTag = std::nullopt;

// Like Router::Scan, but retries while the shard has kMaxScans others, as it does when many leases end or many waiters
// wake at once.
Task<ScanResult> ScanWithRetry(Router& router, std::optional<ShardId> shard, ScanShard scan, Instant deadline);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_SHARD_SCAN_H_
