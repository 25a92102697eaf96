// Messaging over HTTP: /api/v1/messaging/subscriptions, topics, worker_pools and state_pools. Each is a List method of
// troupe.messaging.v1, with the request's fields as query parameters and the response as JSON. None shows stored data.
#ifndef TROUPE_SERVER_HTTP_MESSAGING_API_H_
#define TROUPE_SERVER_HTTP_MESSAGING_API_H_

#include "server/http/http_server.h"
#include "server/node/node.h"

namespace troupe {

void AnswerAboutMessaging(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_MESSAGING_API_H_
