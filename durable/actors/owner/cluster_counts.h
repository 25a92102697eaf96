// The backlogs and dead letters of each durable type, summed over all shards. Read next: shard_census.h.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_CLUSTER_COUNTS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_CLUSTER_COUNTS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class VirtualRouter;

struct ClusterCounts {
  std::map<std::string, pb::TypeCounts> by_type;
  std::vector<pb::StalledWorker> stalled_workers;
  // The least that a node has reported; UINT64_MAX if none can measure its disk.
  uint64_t spare_disk_bytes = UINT64_MAX;
  // The same without the fullest node, if the others are enough for a quorum.
  uint64_t quorum_spare_disk_bytes = UINT64_MAX;
  bool counted = false;   // every shard has reported its counts, which may be capped
  bool complete = false;  // every shard was counted in full
};

// Asks all nodes at once about the shards that they lead, and merges the reports that arrive in time.
Task<ClusterCounts> CountActorsOfCluster(Cluster& cluster, const VirtualRouter& router, Duration timeout);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_CLUSTER_COUNTS_H_
