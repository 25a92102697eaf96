// The cluster over HTTP: /api/v1/status, members, shards, nodes, actors, actors/NAME, tree, events, config and keys.
// Each is for the whole cluster, whichever node is asked, and names the nodes that do not answer. The answers are those
// of troupe.cluster.v1, troupe.actor.v1 and KvService.List, as JSON; parameters have the names of the requests' fields.
#ifndef TROUPE_SERVER_HTTP_CLUSTER_API_H_
#define TROUPE_SERVER_HTTP_CLUSTER_API_H_

#include "server/http/http_server.h"
#include "server/node/node.h"

namespace troupe {

class TraceService;

inline constexpr char kApiPath[] = "/api/v1/";

// All but keys. These need only the monitor permission, so none may show a key or a value.
void AnswerAboutCluster(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond);
void AnswerKeys(KvService& service, const HttpRequest& request, HttpServer::Respond respond);
// /api/v1/traces and /api/v1/trace.
void AnswerAboutTraces(const TraceService& service, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_CLUSTER_API_H_
