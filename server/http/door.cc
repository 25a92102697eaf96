#include "server/http/door.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "cluster/health/capacity.h"
#include "server/api/restore_guard.h"
#include "server/http/answers.h"
#include "server/http/browser_rules.h"
#include "server/http/key_api.h"
#include "server/rpc/reconnect_rounds.h"

namespace troupe {
namespace {

constexpr GuardedOperation kNoRouteOperation = UnknownOperation("HTTP (no such route)");
// Enough for a token.
constexpr uint64_t kMaxAnonymousBodyBytes = 4096;
// Each takes about 50 KiB.
constexpr size_t kMaxHttpConnections = 1536;
// What actor calls leave for streams, probes and other requests.
constexpr size_t kReservedConnections = 256;
// Each of those other requests may hold megabytes, or ask all shards.
constexpr size_t kMaxRunningRequests = 64;
constexpr Capacity kHttpRequests{.what = "HTTP requests in progress",
                                 .remedy = "send fewer at once, or spread the clients over more nodes"};
// A browser repeats a request within minutes, and people make far fewer changes than this in that time.
constexpr size_t kRememberedRequestIds = 4096;
constexpr size_t kMaxRequestIdBytes = 64;

size_t MaxActorCalls(size_t connections) { return connections - std::min(connections / 2, kReservedConnections); }

Principal UnknownCaller() { return {.user = std::make_shared<AuthUser>()}; }

}  // namespace

absl::StatusOr<std::unique_ptr<Door>> Door::Open(const std::string& host_port, AccessControl& access,
                                                 std::shared_ptr<TlsContext> tls,
                                                 std::vector<std::string> websocket_origins, Budget budget) {
  absl::StatusOr<std::unique_ptr<HttpServer>> server = HttpServer::Listen(
      host_port, std::move(tls), {.connections = kMaxHttpConnections, .buffered_bytes = budget.buffered_bytes});
  if (!server.ok()) return server.status();
  std::unique_ptr<Door> door(new Door(*std::move(server), access, std::move(websocket_origins), budget));
  door->server_->Serve([door = door.get()](const HttpRequest& request,
                                           const HttpServer::Respond& respond) { door->Answer(request, respond); },
                       [door = door.get()](const HttpRequest& request) {
                         std::optional<HttpAnswer> refusal = door->ScreenBody(request);
                         if (refusal.has_value()) AddSecurityHeaders(*refusal);
                         return refusal;
                       });
  return door;
}

Door::Door(std::unique_ptr<HttpServer> server, AccessControl& access, std::vector<std::string> websocket_origins,
           Budget budget)
    : backend_{access,
               std::move(websocket_origins),
               {MaxActorCalls(server->max_connections()), budget.actor_call_bytes}},
      request_ids_(kRememberedRequestIds),
      server_(std::move(server)) {}

void Door::Serve(const NodeParts& parts) {
  absl::Notification served;
  server_->loop().Post([this, &parts, &served] {
    backend_.parts.emplace(parts);
    backend_.readiness.SetServing(parts.node.health(), parts.why_not_synced);
    backend_.live =
        std::make_shared<Live>(server_->loop(), [this](const HttpRequest& request, HttpServer::Respond respond) {
          // Its listeners have been admitted.
          Dispatch({FindHttpRoute(request.method, request.path), UnknownCaller()}, request, respond);
        });
    backend_.watches = std::make_shared<WatchApi>(server_->loop(), parts.node.watch(), watch_count_);
    served.Notify();
  });
  served.WaitForNotification();
}

size_t Door::percent_used() const {
  return std::max(server_->percent_used(), 100 * watch_count_ / WatchApi::kMaxWatches);
}

void Door::Close() {
  server_->loop().Post([this] {
    backend_.live = nullptr;
    backend_.watches = nullptr;
    backend_.parts.reset();
  });
  server_->Stop();
}

void Door::SayNotReady(std::string why) {
  server_->loop().Post([this, why = std::move(why)]() mutable { backend_.readiness.SetNotReady(std::move(why)); });
}

std::variant<Door::Admitted, HttpAnswer> Door::Admit(const HttpRequest& request) {
  const bool tls_required = backend_.access.mode() == TlsMode::kRequired;
  if (!tls_required && !NamesThisHost(request, address())) {
    return TextAnswer(403, "this node answers only requests to localhost, so that no web site can read from it");
  }
  const HttpRoute* route = FindHttpRoute(request.method, request.path);
  if (tls_required && !request.peer.tls && (route == nullptr || !route->options.allows_plaintext)) {
    // For the audit log. The answer is not 401, which would invite the caller to send a token in plaintext.
    backend_.access.Admit(route == nullptr ? kNoRouteOperation : route->operation(), request.peer, "").IgnoreError();
    return TextAnswer(403, "this node requires TLS; use https:// instead of http://");
  }
  if (MayBeCrossOriginWrite(request)) return TextAnswer(403, "pages of other sites may not write here");
  const bool lacks_key = request.path.starts_with(kKeyPath) && KeyIn(request).empty();
  if (route == nullptr || (lacks_key && !request.Reads())) return AnswerWithoutRoute(request);
  // A browser cannot set headers on a WebSocket, so the caller is admitted at its first frame.
  if (route->pattern == kWebSocketHello.name) return Admitted{route, UnknownCaller()};

  absl::StatusOr<Principal> principal = route->Admit(backend_.access, request);
  if (!principal.ok()) return route->options.deny(request, principal.status());
  return Admitted{route, *std::move(principal)};
}

HttpAnswer Door::AnswerWithoutRoute(const HttpRequest& request) {
  const absl::Status admitted = backend_.access.Admit(kNoRouteOperation, request.peer, TokenOf(request)).status();
  if (!admitted.ok()) return DenialAnswer(request, admitted);
  const bool under_keys = absl::StartsWith(request.path, kKeyPath);
  const std::string allowed = AllowedHttpMethods(request.path);
  if (under_keys && !KeyIn(request).empty()) {
    return MethodNotAllowed(allowed, "a key is read by GET, written by PUT and removed by DELETE");
  }
  if (!under_keys && absl::StrContains(allowed, "POST")) {
    return MethodNotAllowed(allowed, absl::StrCat("the methods of this path are: ", allowed));
  }
  if (!request.Reads()) {
    const bool means_call = request.method == "POST" && request.path.starts_with("/api/v1/actors");
    return MethodNotAllowed("GET, HEAD",
                            means_call ? "this can only be read; call an actor with POST /v1/actors/TYPE:ID/MESSAGE"
                                       : "this can only be read");
  }
  return TextAnswer(
      404, "no such path; the paths are: / (the console), /livez, /readyz, /metrics, /api/v1/status, /v1/kv/KEY");
}

std::optional<HttpAnswer> Door::ScreenBody(const HttpRequest& request) {
  std::variant<Admitted, HttpAnswer> outcome = Admit(request);
  if (auto* refusal = std::get_if<HttpAnswer>(&outcome)) return std::move(*refusal);
  if (std::get<Admitted>(outcome).principal.proof != Principal::Proof::kNone) return std::nullopt;
  if (backend_.access.mode() != TlsMode::kRequired) return std::nullopt;
  uint64_t length = 0;
  if (!request.headers.contains("transfer-encoding") && absl::SimpleAtoi(request.Header("content-length"), &length) &&
      length <= kMaxAnonymousBodyBytes) {
    return std::nullopt;
  }
  return TextAnswer(413, absl::StrCat("this request needs a Content-Length of at most ", kMaxAnonymousBodyBytes));
}

std::optional<HttpAnswer> Door::CheckRequestId(const Admitted& admitted, const HttpRequest& request) {
  // Logging in or out twice does no harm, and callers without credentials must not displace the IDs of users.
  if (request.Reads() || admitted.route->rule.who == AccessRule::Who::kAnyone) return std::nullopt;
  const auto header = request.headers.find("troupe-request-id");
  if (header == request.headers.end()) return std::nullopt;
  const std::string& id = header->second;
  if (id.empty() || id.size() > kMaxRequestIdBytes) {
    return TextAnswer(400, absl::StrCat("Troupe-Request-Id must have 1 to ", kMaxRequestIdBytes, " bytes"));
  }
  if (request_ids_.Add(admitted.principal.user->name, id)) return std::nullopt;
  return TextAnswer(502, "the node got this request a second time, and did not run it again");
}

void Door::Answer(const HttpRequest& request, const HttpServer::Respond& respond) {
  const HttpServer::Respond hardened = [this, respond](std::function<HttpAnswer()> make) {
    respond([this, make = std::move(make)] {
      HttpAnswer answer = make();
      AddSecurityHeaders(answer);
      // A load balancer can send only a new connection to a better node.
      const bool cut_off = backend_.parts.has_value() && backend_.parts->api.reconnect_rounds.current() != 0;
      if (cut_off && answer.code >= 500) answer.headers["Connection"] = "close";
      return answer;
    });
  };
  // A request with a body is admitted a second time here, since the upload may have outlasted a revocation.
  std::variant<Admitted, HttpAnswer> outcome = Admit(request);
  if (auto* refusal = std::get_if<HttpAnswer>(&outcome)) return RespondWith(hardened, std::move(*refusal));
  const Admitted& admitted = std::get<Admitted>(outcome);
  // This precedes the refusals for overload, which would tell the sender of a repeat that nothing was written.
  if (std::optional<HttpAnswer> refusal = CheckRequestId(admitted, request)) {
    return RespondWith(hardened, *std::move(refusal));
  }
  if (!admitted.route->options.counted) return Dispatch(admitted, request, hardened);
  kHttpRequests.Report(running_requests_, kMaxRunningRequests);
  if (running_requests_ == kMaxRunningRequests) {
    const absl::Status busy =
        absl::UnavailableError("this node has too many HTTP requests in progress; try again soon");
    return RespondWith(hardened, DenialAnswer(request, busy));
  }
  ++running_requests_;
  Dispatch(admitted, request, [this, hardened](std::function<HttpAnswer()> make) {
    hardened([this, make = std::move(make)] {
      --running_requests_;
      return make();
    });
  });
}

void Door::Dispatch(const Admitted& admitted, const HttpRequest& request, const HttpServer::Respond& respond) {
  const HttpRoute& route = *admitted.route;
  if (route.options.needs_node && !backend_.parts.has_value()) {
    return RespondWith(respond,
                       TextAnswer(503, backend_.readiness.Reason(admitted.principal.user->permissions.CanMonitor())));
  }
  if (route.options.needs_node && route.rule.who != AccessRule::Who::kMonitor &&
      route.pattern != kWebSocketHello.name) {
    absl::Status serves = backend_.parts->node.quarantine().Check();
    serves.Update(CheckRestored(backend_.parts->node.kv().router().routes(), route.rule));
    if (!serves.ok()) return RespondWith(respond, route.options.deny(request, serves));
  }
  route.answer({backend_, route, admitted.principal, request, respond});
}

}  // namespace troupe
