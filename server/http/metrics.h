// What the node has counted, for Prometheus: GET /metrics. deploy/monitoring/ has rules for alerts and a dashboard.
//
// Nobody who counts anything waits for this page. Each request gathers what the parts of the node know at that moment,
// into a registry that lives for the request. Labels are names of parts, nodes, shards and actors, and never come from
// keys.
#ifndef TROUPE_SERVER_HTTP_METRICS_H_
#define TROUPE_SERVER_HTTP_METRICS_H_

#include "server/http/http_server.h"
#include "server/http/node_parts.h"

namespace troupe {

// Actors are told apart by this many names at most, those that have handled the most. The rest are called "other".
inline constexpr size_t kMaxActorNames = 500;

void AnswerMetrics(const NodeParts& parts, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_H_
