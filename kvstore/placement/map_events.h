// Describes a change of the cluster map for the event log. A pure function.
#ifndef TROUPE_KVSTORE_PLACEMENT_MAP_EVENTS_H_
#define TROUPE_KVSTORE_PLACEMENT_MAP_EVENTS_H_

#include <vector>

#include "cluster/health/event_log.h"
#include "kvstore/placement/cluster_map.h"

namespace troupe {

// For the node that has written `after`. There are no events for the first map of a cluster.
std::vector<NodeEvent> DescribeMapChange(const ClusterMap& before, const ClusterMap& after);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_MAP_EVENTS_H_
