// The messages of shards and stores, as other nodes send them on the wire.
#ifndef TROUPE_KVSTORE_STORE_SHARD_WIRE_H_
#define TROUPE_KVSTORE_STORE_SHARD_WIRE_H_

#include "cluster/cluster.h"

namespace troupe {

// Lets other nodes ask this node's shards and store. Must be called before the cluster's Start.
void ExposeStore(Cluster& cluster);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_SHARD_WIRE_H_
