// Virtual actors over HTTP: /api/v1/virtual/types, actors, describe, events, dead_letters, replay, delete and forget.
// Each is a method of troupe.actor.v1.VirtualActorService, with the request's fields as query parameters and the
// response as JSON.
#ifndef TROUPE_SERVER_HTTP_VIRTUAL_API_H_
#define TROUPE_SERVER_HTTP_VIRTUAL_API_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "server/http/http_server.h"
#include "server/node/node.h"

namespace troupe {

// Gets a summary of the request, and its outcome. It is called on any thread.
using RecordChange = std::function<void(const std::string& summary, const absl::Status& outcome)>;

void AnswerAboutVirtualActors(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond);
// The last three.
void ChangeVirtualActors(TroupeNode& node, const HttpRequest& request, RecordChange record,
                         HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_VIRTUAL_API_H_
