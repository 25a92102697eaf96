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

// Makes a scan that is sent right after a write wait for that write, in place of a quorum of its own. The result is as
// new as the caller needs only if it has reached the write's revision.
inline ScanShard AfterOwnWrite(ScanShard scan) {
  scan.after_proposals = true;
  scan.freshness.min_revision = 1;
  return scan;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_SHARD_SCAN_H_
