#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_ID_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_ID_H_

#include <cstdint>
#include <string_view>

#include "actor/base/random.h"

namespace troupe::etcd {

// The `cluster_id` that clients see. It is derived, so that a node knows it without a quorum and before the first
// write.
inline uint64_t KeyspaceId(std::string_view cluster_id, std::string_view keyspace) {
  return Random(0).Split(cluster_id).Split(keyspace).Next() | 1;
}

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_ID_H_
