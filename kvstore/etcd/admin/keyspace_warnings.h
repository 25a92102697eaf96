// What `troupe status` says about the keyspaces that a node owns.
#ifndef TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_
#define TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_

#include <vector>

#include "cluster/health/health.h"

namespace troupe::etcd {

class KeyspaceHost;

// For up to 20 keyspaces that are near their quota, or closed by a restore or an import.
std::vector<Problem> KeyspaceWarnings(const KeyspaceHost& host);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_
