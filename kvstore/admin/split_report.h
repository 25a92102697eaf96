// Tells how far the current split is, or what it waits for. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_
#define TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_

#include <optional>
#include <string>

#include "kvstore/admin/placement_snapshot.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// Why no split may begin by itself now, as in "n3 is down".
std::optional<std::string> WhySplitsAreDeferred(const PlacementSnapshot& snapshot);

// Empty if no more shards are wanted or planned.
std::optional<cluster::v1::ShardSplit> ReportSplit(const PlacementSnapshot& snapshot);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_SPLIT_REPORT_H_
