// What the node has counted, for Prometheus: GET /metrics. deploy/monitoring/ has rules for alerts and a dashboard.
//
// Nobody who counts anything waits for this page. Each request gathers what the parts of the node know at that moment,
// into a registry that lives for the request. Labels are names of parts, nodes, shards and actors, and never come from
// keys.
#ifndef TROUPE_SERVER_HTTP_METRICS_H_
#define TROUPE_SERVER_HTTP_METRICS_H_

#include <optional>
#include <vector>

#include "kvstore/replica/commands/requests.h"
#include "server/http/http_server.h"
#include "server/http/node_parts.h"

namespace troupe {

// Actors are told apart by this many names at most, those that have handled the most. The rest are called "other".
inline constexpr size_t kMaxActorNames = 500;

void AnswerMetrics(const NodeParts& parts, HttpServer::Respond respond);

class MetricsText;

// Actors, their executor, worker pools and pub/sub.
void AddActorMetrics(const NodeParts& parts, MetricsText& page);
// Requests, coordination, Raft, placement and the disk.
// `states` has an entry for each shard, with a value if this node leads it.
void AddStoreMetrics(const NodeParts& parts, const std::vector<std::optional<ShardState>>& states, MetricsText& page);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_H_
