// Renews and drops the views that shards hold for scans and snapshots.
#ifndef TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_
#define TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_

#include <cstdint>

#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/service/cross_shard.h"
#include "kvstore/service/router.h"

namespace troupe {

// A read that finds nothing, and only renews the view.
ReadBucketPart ViewRenewal(const Router& router, ShardId shard, uint64_t view);
// Drops the view of a ScanShard with `hold_view`, unless it is 0, without waiting.
void DropHeldView(Router& router, ShardId shard, uint64_t view);
// The same for one view of a snapshot.
void DropPinnedView(Router& router, ShardId shard, uint64_t view);
// Ends the snapshot's barrier and drops its views, without waiting. A shard whose view is 0 is told through its leader.
void DropSnapshot(Router& router, const ClusterSnapshot& snapshot);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_
