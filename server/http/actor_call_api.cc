#include "server/http/actor_call_api.h"

#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "server/api/redaction.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "server/http/request_trace.h"
#include "server/http/rpc_route.h"
#include "server/node/node.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr char kActorsPath[] = "/v1/actors/";
constexpr char kAskRpc[] = "/troupe.actor.v1.ActorService/Ask";

// Still percent-encoded. The message is empty if the path has only one part.
std::pair<std::string_view, std::string_view> SplitCallPath(const HttpRequest& request) {
  const std::string_view rest = std::string_view(request.path).substr(sizeof kActorsPath - 1);
  const size_t slash = rest.rfind('/');
  return {rest.substr(0, slash), slash == std::string_view::npos ? "" : rest.substr(slash + 1)};
}

// Its ID may contain slashes.
std::string CalledActor(const HttpRequest& request) { return Unescaped(SplitCallPath(request).first); }

// A handler's own code is not mapped: clients and proxies would take its 401 or 503 for the node's.
int HttpCodeOfCall(const CallError& error) {
  const bool turn_failed = error.reason() == CallError::APPLICATION || error.reason() == CallError::TOO_LARGE ||
                           error.reason() == CallError::MALFORMED;
  if (turn_failed && error.delivery() == CallError::DELIVERED) return 422;
  if (error.delivery() != CallError::NOT_DELIVERED) return error.reason() == CallError::TIMEOUT ? 504 : 502;
  switch (error.reason()) {
    case CallError::MALFORMED:
      return 400;
    case CallError::DENIED:
      return 403;
    case CallError::UNKNOWN_ACTOR:
    case CallError::UNKNOWN_MESSAGE:
      return 404;
    case CallError::APPLICATION:  // the actor was deleted meanwhile
    case CallError::CALL_CYCLE:
    case CallError::SUSPENDED:
    case CallError::DUPLICATE:
      return 409;
    case CallError::UPGRADE_NEEDED:
      return 412;
    case CallError::TOO_LARGE:
      return 413;
    case CallError::MAILBOX_FULL:
    case CallError::OVERLOADED:
      return 429;
    default:
      return 503;
  }
}

HttpAnswer CallErrorAnswer(const absl::Status& status) {
  CallError unknown;
  unknown.set_delivery(CallError::MAYBE_DELIVERED);
  const CallError error = CallErrorOf(status).value_or(unknown);
  HttpAnswer answer = JsonAnswer(JsonObject()
                                     .Text("error", std::string(status.message()))
                                     .Text("code", absl::StatusCodeToString(status.code()))
                                     .Text("reason", CallError::Reason_Name(error.reason()))
                                     .Text("delivery", CallError::Delivery_Name(error.delivery()))
                                     .ToString());
  answer.code = HttpCodeOfCall(error);
  if (answer.code == 429 || answer.code == 503) answer.headers["Retry-After"] = "1";
  return answer;
}

absl::Status MalformedCall(absl::string_view text) { return Undelivered(CallError::MALFORMED, text); }

// The header's specification puts the key in double quotes, and most clients do not.
std::string IdempotencyKeyIn(const HttpRequest& request) {
  std::string key = request.Header("idempotency-key");
  return key.size() >= 2 && key.starts_with('"') && key.ends_with('"') ? key.substr(1, key.size() - 2) : key;
}

absl::StatusOr<actor::v1::Call> ParseCall(const HttpRequest& request) {
  if (const absl::Status known = CheckParameterNames(request, {"tell", "timeout"}); !known.ok()) {
    return MalformedCall(known.message());
  }
  if (request.query.contains("tell") && request.Query("tell") != "true" && request.Query("tell") != "false") {
    return MalformedCall("tell must be true or false");
  }
  actor::v1::Call call;
  call.set_actor(CalledActor(request));
  call.set_message(Unescaped(SplitCallPath(request).second));
  call.set_idempotency_key(IdempotencyKeyIn(request));
  if (!request.body.empty()) call.set_json(request.body);
  if (call.actor().empty() || call.message().empty()) {
    return MalformedCall("the path must name an actor and a message, as in /v1/actors/counter:a/Add");
  }
  if (!IsUtf8(call.actor()) || !IsUtf8(call.message())) return MalformedCall("the path must be percent-encoded UTF-8");
  if (!IsUtf8(call.json())) return MalformedCall("the body must be JSON in UTF-8");
  if (request.headers.contains("idempotency-key") &&
      (call.idempotency_key().empty() || !IsUtf8(call.idempotency_key()))) {
    return MalformedCall("Idempotency-Key must be UTF-8 and not empty");
  }
  return call;
}

HttpAnswer CallAnswer(const actor::v1::Reply& reply) {
  return JsonAnswer(reply.json().empty() ? "null" : reply.json());
}

HttpAnswer CallAnswer(const actor::v1::Accepted& accepted) {
  HttpAnswer answer = JsonAnswer(ToJson(accepted));
  answer.code = 202;
  return answer;
}

}  // namespace

absl::Status AuthorizeActorCall(const FilterContext& context, const HttpRequest& request) {
  actor::v1::Call call;
  call.set_actor(CalledActor(request));
  return AuthorizeAs(kAskRpc, context, call);
}

HttpAnswer CallDenialAnswer(const HttpRequest& request, const absl::Status& denial) {
  const CallError::Reason reason = absl::IsUnavailable(denial) ? CallError::HOST_UNAVAILABLE : CallError::DENIED;
  const HttpAnswer json =
      CallErrorAnswer(CallErrorOf(denial) ? denial : WithCallError(denial, reason, CallError::NOT_DELIVERED));
  HttpAnswer answer = DenialAnswer(request, denial);
  answer.body = json.body;
  answer.headers["Content-Type"] = "application/json";
  return answer;
}

void ActorCallApi::Answer(TroupeNode& node, const FilterContext& context, const HttpRequest& request,
                          HttpServer::Respond respond) {
  CallRouter& router = node.app_host().router();
  const RequestTrace trace(router.tracer(), kActorsPath, "{actor}/{message}", request, respond);
  const auto refuse = [&respond](const absl::Status& why) { RespondWith(respond, CallErrorAnswer(why)); };
  if (std::optional<HttpAnswer> refusal = CheckBody(request)) return RespondWith(respond, *std::move(refusal));
  absl::StatusOr<actor::v1::Call> call = ParseCall(request);
  if (!call.ok()) return refuse(call.status());
  const absl::StatusOr<Duration> timeout = TimeoutIn(request);
  if (!timeout.ok()) return refuse(MalformedCall(timeout.status().message()));
  // The filter also gives the caller idempotency keys of its own.
  if (const absl::Status allowed = AuthorizeAs(kAskRpc, context, *call); !allowed.ok()) return refuse(allowed);
  // A named actor counts as a type of its own.
  const std::string type = call->actor().substr(0, call->actor().find(':'));
  const size_t bytes = request.body.size();
  if (!slots_.Acquire(type, bytes)) {
    return refuse(
        Undelivered(CallError::OVERLOADED, absl::StrCat("this node has no room for another HTTP call to ",
                                                        QuotedExcerpt(type), "; retry shortly, or use an SDK")));
  }
  auto done = [this, type, bytes, user = context.principal.user, actor = call->actor(),
               respond = std::move(respond)](auto result) {
    if (!result.ok()) result = RedactCallError(user->permissions, actor, result.status());
    respond([this, type, bytes, result = std::move(result)] {
      slots_.Release(type, bytes);
      return result.ok() ? CallAnswer(*result) : CallErrorAnswer(result.status());
    });
  };
  if (request.Query("tell") == "true") return router.Tell(*std::move(call), *timeout, std::move(done));
  router.Ask(*std::move(call), *timeout, std::move(done));
}

}  // namespace troupe
