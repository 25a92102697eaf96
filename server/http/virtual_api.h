// Virtual actors over HTTP: /api/v1/virtual/types, actors, describe, events, dead_letters and replay. Each is a method
// of troupe.actor.v1.VirtualActorService, with the request's fields as query parameters and the response as JSON.
#ifndef TROUPE_SERVER_HTTP_VIRTUAL_API_H_
#define TROUPE_SERVER_HTTP_VIRTUAL_API_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "server/http/http_server.h"
#include "server/node/node.h"

namespace troupe {

// Gets a summary of the request, and its outcome. It is called on any thread.
using RecordReplay = std::function<void(const std::string& summary, const absl::Status& outcome)>;

// All but replay.
void AnswerAboutVirtualActors(TroupeNode& node, const HttpRequest& request, HttpServer::Respond respond);
void AnswerReplay(TroupeNode& node, const HttpRequest& request, RecordReplay record, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_VIRTUAL_API_H_
