// Counts the keys in keyspaces, for `troupe status`.
#ifndef TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_COUNT_H_
#define TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_COUNT_H_

#include <cstdint>
#include <vector>

#include "kvstore/storage/state_store.h"

namespace troupe::etcd {

// Adds up the counts in the heads of the open keyspaces in these replicas, so it needs no leader. What cannot be read
// now is left out, because the store reports its own failures. May block.
uint64_t CountKeyspaceKeys(StateStore& store, const std::vector<StateId>& states);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_COUNT_H_
