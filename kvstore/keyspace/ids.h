// The ids of the parts of the key space.
#ifndef TROUPE_KVSTORE_KEYSPACE_IDS_H_
#define TROUPE_KVSTORE_KEYSPACE_IDS_H_

#include <cstdint>

namespace troupe {

// The format allows 0 to 65,535. shard_map.h says which are in use.
using ShardId = uint16_t;

// Names the group of replicas that keeps the cluster's map (placement/cluster_map.h). It holds no keys of users.
inline constexpr ShardId kMapShard = 65535;

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_IDS_H_
