// The limits of a shard at which it returns BusyError.
#ifndef TROUPE_KVSTORE_REPLICA_SHARD_CAPACITIES_H_
#define TROUPE_KVSTORE_REPLICA_SHARD_CAPACITIES_H_

#include "cluster/health/capacity.h"

namespace troupe::replica {

inline constexpr Capacity kQueuedReads{
    .what = "queued reads", .of = "shard", .remedy = "send fewer reads at once, or add nodes"};
inline constexpr Capacity kQueuedWrites{
    .what = "queued writes", .of = "shard", .remedy = "send fewer writes at once, or add nodes or faster disks"};
inline constexpr Capacity kLockedRequests{
    .what = "requests that wait for transactions",
    .of = "shard",
    .remedy = "send fewer transactions for the same keys, or give their keys one {tag}"};
inline constexpr Capacity kShardScans{
    .what = "scans of a shard", .of = "shard", .remedy = "run fewer scans, listings and backups at once"};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_SHARD_CAPACITIES_H_
