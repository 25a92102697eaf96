// The metrics of the key-value store: requests, coordination, Raft, placement and the disk.
#ifndef TROUPE_SERVER_HTTP_METRICS_STORE_H_
#define TROUPE_SERVER_HTTP_METRICS_STORE_H_

#include <optional>
#include <vector>

#include "kvstore/replica/commands/requests.h"
#include "server/http/metrics_text.h"
#include "server/http/node_parts.h"

namespace troupe {

// `states` has an entry for each shard, with a value if this node leads it.
void AddStoreMetrics(const NodeParts& parts, const std::vector<std::optional<ShardState>>& states, MetricsText& page);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_STORE_H_
