// Remembers the views behind each moment of a range (range_backup.h) that this node has given out. A proxy may send the
// reads to any node, so the moment names its keeper.
#ifndef TROUPE_KVSTORE_ADMIN_RANGE_KEEPER_H_
#define TROUPE_KVSTORE_ADMIN_RANGE_KEEPER_H_

#include <cstdint>

#include "cluster/cluster.h"
#include "kvstore/service/router.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

// The shards of a range, in slot order. An empty one has the moment 0.
using RangeViews = kv::v1::OpenSnapshotResponse;

// No view's ID has these two highest bits.
constexpr bool IsRangeMoment(uint64_t moment) { return moment >> 62 == 1; }

// Call the first before the cluster's Start. The arguments must outlive the actor system's run.
void ExposeRangeKeeper(Cluster& cluster);
void StartRangeKeeper(Cluster& cluster, Router& router);

// Returns a moment for the views. It expires with them, a minute after its last use.
Future<uint64_t> KeepRange(Cluster& cluster, RangeViews views, Duration timeout);
// Also renews all of the views. kAborted if the moment has expired, or its node has stopped.
Future<RangeViews> FindRange(Cluster& cluster, const Routes& routes, uint64_t moment, Duration timeout);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_RANGE_KEEPER_H_
