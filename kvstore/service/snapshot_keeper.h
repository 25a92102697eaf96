// Keeps a snapshot of the cluster for as long as its reader exists.
#ifndef TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_
#define TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_

#include <memory>

#include "kvstore/replica/content_requests.h"
#include "kvstore/service/cross_shard.h"
#include "kvstore/service/router.h"

namespace troupe {

// A read that finds nothing, and only renews the view.
ReadBucketPart ViewRenewal(const Router& router, ShardId shard, uint64_t view);
// Renews the views every few seconds while `reader` lives, and then drops them.
void KeepSnapshot(Router& router, ClusterSnapshot snapshot, std::weak_ptr<void> reader);
// Ends the snapshot's barrier and drops its views, without waiting. A shard whose view is 0 is told through its leader.
void DropSnapshot(Router& router, const ClusterSnapshot& snapshot);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SNAPSHOT_KEEPER_H_
