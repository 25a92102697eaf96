// The views of the cluster that are more than the response of one RPC: /api/v1/config, tree and actors/NAME. Each is
// for the whole cluster, whichever node is asked, and names the nodes that do not answer.
#ifndef TROUPE_SERVER_HTTP_CLUSTER_API_H_
#define TROUPE_SERVER_HTTP_CLUSTER_API_H_

#include "server/http/http_server.h"
#include "server/node/node.h"

namespace troupe {

// These need only the monitor permission, so none may show a key or a value.
void AnswerConfig(ClusterService& service, HttpServer::Respond respond);
void AnswerTree(ActorService& service, const HttpRequest& request, HttpServer::Respond respond);
void AnswerAboutActor(ActorService& service, const std::string& name, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_CLUSTER_API_H_
