// Says which work waits for disk space, on which node, and how many bytes that node lacks. `rebalance`, `status` and
// the metrics all show this. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_SPACE_REPORT_H_
#define TROUPE_KVSTORE_ADMIN_SPACE_REPORT_H_

#include <optional>
#include <string>
#include <vector>

#include "cluster/health/health.h"
#include "kvstore/admin/placement_snapshot.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

cluster::v1::SpaceWait DescribeWait(const ClusterMap& map, cluster::v1::SpaceWait::Work work,
                                    const SpaceShortage& shortage);
// "n3 needs 50.0 MB above its reserve, and lacks 12.0 MB", without the sizes if they are unknown.
std::string ShortageText(const ClusterMap& map, const SpaceShortage& shortage);

// All work that waits, including the next split.
std::vector<cluster::v1::SpaceWait> SpaceWaits(const PlacementSnapshot& snapshot);
// Warnings for `status`: about the first few of those waits other than the split's, which has its own report, and about
// the largest replica on each full disk.
std::vector<Problem> SpaceWarnings(const PlacementSnapshot& snapshot);
// Set if replicas cannot be created or catch up for lack of space.
std::optional<std::string> SpaceRemedy(const PlacementSnapshot& snapshot);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_SPACE_REPORT_H_
