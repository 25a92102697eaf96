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
#include <string>

#include "absl/status/status.h"
#include "server/api/api.h"
#include "server/http/call_slots.h"
#include "server/http/http_server.h"

namespace troupe {

class TroupeNode;

absl::Status AuthorizeActorCall(const FilterContext& context, const HttpRequest& request);
// For an error of the access check.
HttpAnswer CallDenialAnswer(const HttpRequest& request, const absl::Status& denial);

// Only the server's thread may use it, and it must outlast HttpServer::Stop.
class ActorCallApi {
 public:
  ActorCallApi(size_t max_calls, size_t max_bytes) : slots_(max_calls, max_bytes) {}

  void Answer(TroupeNode& node, const FilterContext& context, const HttpRequest& request, HttpServer::Respond respond);
  CallSlots& slots() { return slots_; }

 private:
  CallSlots slots_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ACTOR_CALL_API_H_
