// PlacementService.ReserveSpace: asks each node to reserve its share of a restore in its SpaceAccount.
#ifndef TROUPE_KVSTORE_ADMIN_RESTORE_SPACE_H_
#define TROUPE_KVSTORE_ADMIN_RESTORE_SPACE_H_

#include <cstdint>
#include <memory>

#include "cluster/cluster.h"
#include "cluster/operators/done.h"
#include "kvstore/placement/cluster_map.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// `bytes` is the size of one replica of all the data, which is taken to spread evenly over the slots. A node that does
// not answer, or whose release has no account, does not hold up the restore.
void ReserveRestoreSpace(Cluster& cluster, const std::shared_ptr<const ClusterMap>& map, uint64_t bytes,
                         Duration timeout, Done<cluster::v1::ReserveSpaceResponse> done);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_RESTORE_SPACE_H_
