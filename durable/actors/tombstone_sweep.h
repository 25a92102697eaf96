// Moves the tombstones of deleted topics and state pools into their tables (rows/tombstones.h).
//
// That takes up to about 12 minutes. Until then a listing skips them, up to 16 MiB for each request and shard.
#ifndef TROUPE_DURABLE_ACTORS_TOMBSTONE_SWEEP_H_
#define TROUPE_DURABLE_ACTORS_TOMBSTONE_SWEEP_H_

#include "absl/status/status.h"
#include "actor/message/task.h"
#include "kvstore/keyspace/ids.h"

namespace troupe {

class Router;

namespace durable {

// For a shard that this node leads. A tombstone stays while it has receipts that a retry may need. Each write
// compares the versions of the heads, so a name may be in use again meanwhile.
Task<absl::Status> SweepTombstones(Router& router, ShardId shard);

}  // namespace durable
}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_TOMBSTONE_SWEEP_H_
