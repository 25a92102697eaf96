// The metrics of actors, their executor, worker pools and pub/sub.
#ifndef TROUPE_SERVER_HTTP_METRICS_ACTORS_H_
#define TROUPE_SERVER_HTTP_METRICS_ACTORS_H_

#include "server/http/metrics_text.h"
#include "server/http/node_parts.h"

namespace troupe {

void AddActorMetrics(const NodeParts& parts, MetricsText& page);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_ACTORS_H_
