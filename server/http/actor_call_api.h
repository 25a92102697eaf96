// Calls to actors over HTTP: POST /v1/actors/ACTOR/MESSAGE with the message as JSON.
//
//   ?tell=true             does not wait for a reply
//   ?timeout=2s            how long to wait (5s)
//   Idempotency-Key: K     a durable actor applies the call once, however often it is sent
//
// The status says what became of the message. After 422 the handler has got it and failed. After any other 4xx, and
// after 503, it was not delivered. After 502 or 504 it may have been.
#ifndef TROUPE_SERVER_HTTP_ACTOR_CALL_API_H_
#define TROUPE_SERVER_HTTP_ACTOR_CALL_API_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "server/access/access_control.h"
#include "server/http/http_server.h"

namespace troupe {

class TroupeNode;

// The actor in the request's path. Its ID may contain slashes.
std::string CalledActor(const HttpRequest& request);
// For an error of the access check.
HttpAnswer CallDenialAnswer(const HttpRequest& request, const absl::Status& denial);

// Only one thread may use it.
class ActorCallApi {
 public:
  // Calls to slow actors must leave connections for probes and the console.
  static constexpr size_t kMaxCalls = HttpServer::kMaxConnections / 2;

  void Answer(TroupeNode& node, const Principal& principal, const HttpRequest& request, HttpServer::Respond respond);

 private:
  const std::shared_ptr<void> in_flight_ = std::make_shared<bool>();  // shared with each call
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ACTOR_CALL_API_H_
