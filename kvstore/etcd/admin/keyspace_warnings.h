// What `troupe status` says about the keyspaces that a node owns or saves.
#ifndef TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_
#define TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_

#include <vector>

#include "cluster/health/health.h"

namespace troupe::etcd {

class EtcdService;

// Up to 20, for keyspaces that are near their quota or closed by a restore or an import, and for running snapshots.
std::vector<Problem> KeyspaceWarnings(const EtcdService& service);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_WARNINGS_H_
