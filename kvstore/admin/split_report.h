// Tells how far the current split is, or what it waits for. A pure function.
#ifndef TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_
#define TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_

#include <optional>

#include "kvstore/admin/placement_snapshot.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// Empty if no more shards are wanted.
std::optional<cluster::v1::ShardSplit> ReportSplit(const PlacementSnapshot& snapshot);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_
