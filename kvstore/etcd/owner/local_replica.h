#ifndef TROUPE_KVSTORE_ETCD_OWNER_LOCAL_REPLICA_H_
#define TROUPE_KVSTORE_ETCD_OWNER_LOCAL_REPLICA_H_

#include "cluster/cluster.h"
#include "kvstore/replica/replica.h"

namespace troupe::etcd {

inline absl::StatusOr<Address<Replica>> FindLocalReplica(Cluster& cluster, ShardId shard) {
  return cluster.system().Lookup<Replica>(ReplicaName(shard, cluster.self().name));
}

// If a read failed because the state is damaged, makes the replica repair it, as its own reads do.
inline void ReportIfDamaged(Cluster& cluster, ShardId shard, StateId state, const absl::Status& error) {
  if (!absl::IsDataLoss(error)) return;
  if (const auto replica = FindLocalReplica(cluster, shard); replica.ok()) replica->Tell(StateDamaged{state, error});
}

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_LOCAL_REPLICA_H_
