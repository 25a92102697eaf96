// Builds the answer to GetPlacement. A pure function.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_REPORT_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_REPORT_H_

#include "kvstore/admin/placement_health.h"
#include "kvstore/admin/placement_snapshot.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// `health` is AssessReplication(snapshot). Without a map, the report is empty and not balanced.
cluster::v1::Placement ReportPlacement(const PlacementSnapshot& snapshot, const ReplicationHealth& health);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_REPORT_H_
