#include "durable/actors/owner/cluster_counts.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/statusor.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/owner/shard_census.h"
#include "durable/actors/owner/virtual_router.h"

namespace troupe::durable {

Task<ClusterCounts> CountActorsOfCluster(Cluster& cluster, const VirtualRouter& router, Duration timeout) {
  std::vector<Future<pb::NodeCounts>> reports;
  for (const swim::Member& member : cluster.Members()) {
    const auto endpoint = cluster.Lookup<VirtualEndpoint>(EndpointName(member.node.name));
    if (endpoint.ok()) reports.push_back(endpoint->Ask(pb::CountActors(), timeout));
  }
  ClusterCounts counts;
  // A deposed leader may not know yet.
  std::map<uint32_t, pb::ShardCounts> newest;
  std::vector<uint64_t> spare_bytes;
  for (Future<pb::NodeCounts>& pending : reports) {
    absl::StatusOr<pb::NodeCounts> report = co_await std::move(pending);
    if (!report.ok()) continue;
    if (report->has_spare_disk_bytes()) spare_bytes.push_back(report->spare_disk_bytes());
    for (const pb::StalledWorker& worker : report->stalled_workers()) counts.stalled_workers.push_back(worker);
    for (pb::ShardCounts& shard : *report->mutable_shards()) {
      if (pb::ShardCounts& known = newest[shard.shard()]; shard.term() >= known.term()) known.Swap(&shard);
    }
  }
  if (!spare_bytes.empty()) {
    std::ranges::sort(spare_bytes);
    counts.spare_disk_bytes = spare_bytes[0];
    counts.quorum_spare_disk_bytes = spare_bytes[spare_bytes.size() >= 3 ? 1 : 0];
  }
  // Only the shards of one map count, since a parent has the same actors as its children.
  const ShardMap map = router.shard_map();
  int counted = 0;
  int complete = 0;
  for (const auto& [id, shard] : newest) {
    if (!map.IsLive(id)) continue;
    AddShardCounts(shard, counts.by_type);
    counted += shard.counted() ? 1 : 0;
    complete += shard.complete() ? 1 : 0;
  }
  counts.counted = counted == map.size();
  counts.complete = complete == map.size();
  co_return counts;
}

}  // namespace troupe::durable
