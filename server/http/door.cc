#include "server/http/door.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "server/console/files.h"
#include "server/http/answers.h"
#include "server/http/browser_rules.h"
#include "server/http/cluster_api.h"
#include "server/http/folder_api.h"
#include "server/http/key_api.h"
#include "server/http/lease_api.h"
#include "server/http/lock_api.h"
#include "server/http/login.h"
#include "server/http/messaging_api.h"
#include "server/http/metrics.h"
#include "server/http/route_access.h"
#include "server/http/start_page.h"
#include "server/http/virtual_api.h"
#include "server/http/websocket_handshake.h"
#include "server/rpc/reconnect_rounds.h"

namespace troupe {
namespace {

constexpr char kFiles[] = "/console/";
// Enough for a token.
constexpr uint64_t kMaxAnonymousBodyBytes = 4096;
// Each takes about 50 KiB.
constexpr size_t kMaxHttpConnections = 1536;
// What actor calls leave for streams, probes and other requests.
constexpr size_t kReservedConnections = 256;
// Each of those other requests may hold megabytes, or ask all shards.
constexpr size_t kMaxRunningRequests = 64;

size_t MaxActorCalls(size_t connections) { return connections - std::min(connections / 2, kReservedConnections); }

HttpAnswer FileAnswer(const std::string& name) {
  for (const ConsoleFile& file : ConsoleFiles()) {
    if (file.name == name) return {200, std::string(file.text), {{"Content-Type", std::string(file.type)}}};
  }
  return TextAnswer(404, "there is no such file");
}

// These must work with a token that has been revoked, so they are admitted without it.
bool IgnoresToken(const HttpRoute& route) {
  return route.IsProbe() || route.handler == HttpRoute::Handler::kConsoleFile ||
         route.handler == HttpRoute::Handler::kLoginPage || route.handler == HttpRoute::Handler::kLogin ||
         route.handler == HttpRoute::Handler::kLogout;
}

RecordChange AuditOf(AuditLog& log, const HttpRoute& route, const Principal& principal) {
  return [&log, &route, principal](const std::string& summary, const absl::Status& outcome) {
    log.RecordAction({.user = principal.user->name,
                      .token_id = principal.token_id,
                      .address = principal.address,
                      .operation = route.operation,
                      .request = summary,
                      .outcome = outcome});
  };
}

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
    : access_(access),
      websocket_origins_(std::move(websocket_origins)),
      actor_calls_(MaxActorCalls(server->max_connections()), budget.actor_call_bytes),
      server_(std::move(server)) {}

void Door::Serve(const NodeParts& parts) {
  absl::Notification served;
  server_->loop().Post([this, &parts, &served] {
    parts_.emplace(parts);
    readiness_.SetServing(parts.node.health());
    live_ = std::make_shared<Live>(server_->loop(), [this](const HttpRequest& request, HttpServer::Respond respond) {
      if (parts_.has_value()) AnswerAboutCluster(parts_->node, request, std::move(respond));
    });
    watches_ = std::make_shared<WatchApi>(server_->loop(), parts.node.watch());
    served.Notify();
  });
  served.WaitForNotification();
}

void Door::Close() {
  server_->loop().Post([this] {
    live_ = nullptr;
    watches_ = nullptr;
    parts_.reset();
  });
  server_->Stop();
}

void Door::SayNotReady(std::string why) {
  server_->loop().Post([this, why = std::move(why)]() mutable { readiness_.SetNotReady(std::move(why)); });
}

std::variant<Door::Admitted, HttpAnswer> Door::Admit(const HttpRequest& request) {
  const bool tls_required = access_.mode() == TlsMode::kRequired;
  if (!tls_required && !NamesThisHost(request, address())) {
    return TextAnswer(403, "this node answers only requests to localhost, so that no web site can read from it");
  }
  const HttpRoute* route = FindHttpRoute(request.method, request.path);
  if (tls_required && !request.peer.tls && (route == nullptr || !route->IsProbe())) {
    // For the audit log. The answer is not 401, which would invite the caller to send a token in plaintext.
    access_.Admit(route == nullptr ? kNoRouteOperation : route->operation, request.peer, "").IgnoreError();
    return TextAnswer(403, "this node requires TLS; use https:// instead of http://");
  }
  if (MayBeCrossOriginWrite(request)) return TextAnswer(403, "pages of other sites may not write here");
  const bool lacks_key = route != nullptr && route->handler == HttpRoute::Handler::kKey && KeyIn(request).empty();
  if (route == nullptr || (lacks_key && !request.Reads())) return AnswerWithoutRoute(request);
  // A browser cannot set headers on a WebSocket, so the caller is admitted at its first frame.
  if (route->handler == HttpRoute::Handler::kWebSocket) return Admitted{route, {.user = std::make_shared<AuthUser>()}};

  absl::StatusOr<Principal> principal =
      access_.Admit(route->operation, request.peer, IgnoresToken(*route) ? "" : TokenOf(request));
  const absl::Status allowed =
      principal.ok() ? CheckRouteAccess(access_, *route, *principal, request) : principal.status();
  if (allowed.ok()) return Admitted{route, *std::move(principal)};
  if (route->handler == HttpRoute::Handler::kStartPage) {
    if (std::optional<HttpAnswer> redirect = RedirectDeniedBrowser(request, allowed)) return *std::move(redirect);
  }
  return route->handler == HttpRoute::Handler::kActorCall ? CallDenialAnswer(request, allowed)
                                                          : DenialAnswer(request, allowed);
}

HttpAnswer Door::AnswerWithoutRoute(const HttpRequest& request) {
  const absl::Status admitted = access_.Admit(kNoRouteOperation, request.peer, TokenOf(request)).status();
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
      404, "there is nothing here; there are: / (the console), /livez, /readyz, /metrics, /api/v1/status, /v1/kv/KEY");
}

std::optional<HttpAnswer> Door::ScreenBody(const HttpRequest& request) {
  std::variant<Admitted, HttpAnswer> outcome = Admit(request);
  if (auto* refusal = std::get_if<HttpAnswer>(&outcome)) return std::move(*refusal);
  if (std::get<Admitted>(outcome).principal.proof != Principal::Proof::kNone) return std::nullopt;
  if (access_.mode() != TlsMode::kRequired) return std::nullopt;
  uint64_t length = 0;
  if (!request.headers.contains("transfer-encoding") && absl::SimpleAtoi(request.Header("content-length"), &length) &&
      length <= kMaxAnonymousBodyBytes) {
    return std::nullopt;
  }
  return TextAnswer(413, absl::StrCat("this request needs a Content-Length of at most ", kMaxAnonymousBodyBytes));
}

void Door::Answer(const HttpRequest& request, const HttpServer::Respond& respond) {
  const HttpServer::Respond hardened = [this, respond](std::function<HttpAnswer()> make) {
    respond([this, make = std::move(make)] {
      HttpAnswer answer = make();
      AddSecurityHeaders(answer);
      // A load balancer can send only a new connection to a better node.
      const bool cut_off = parts_.has_value() && parts_->reconnect_rounds.current() != 0;
      if (cut_off && answer.code >= 500) answer.headers["Connection"] = "close";
      return answer;
    });
  };
  // A request with a body is admitted a second time here, since the upload may have outlasted a revocation.
  std::variant<Admitted, HttpAnswer> outcome = Admit(request);
  if (auto* refusal = std::get_if<HttpAnswer>(&outcome)) return RespondWith(hardened, std::move(*refusal));
  const Admitted& admitted = std::get<Admitted>(outcome);
  if (admitted.route->IsProbe() || admitted.route->handler == HttpRoute::Handler::kActorCall) {
    return Dispatch(admitted, request, hardened);
  }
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
  const bool needs_node = !IgnoresToken(route) && route.handler != HttpRoute::Handler::kWhoAmI;
  if (needs_node && !parts_.has_value()) {
    return RespondWith(respond, TextAnswer(503, readiness_.Reason(admitted.principal.user->permissions.CanMonitor())));
  }
  switch (route.handler) {
    case HttpRoute::Handler::kLive:
      return RespondWith(respond, readiness_.AnswerLiveness());
    case HttpRoute::Handler::kReady:
      return RespondWith(respond, readiness_.Answer(request, MaySeeCluster(request)));
    case HttpRoute::Handler::kConsoleFile:
      return RespondWith(respond, FileAnswer(request.path.substr(sizeof kFiles - 1)));
    case HttpRoute::Handler::kLoginPage:
      return RespondWith(respond, FileAnswer("login.html"));
    case HttpRoute::Handler::kLogin:
      return RespondWith(respond, LoginAnswer(access_, request));
    case HttpRoute::Handler::kLogout:
      return RespondWith(respond, LogoutAnswer());
    case HttpRoute::Handler::kWhoAmI:
      return RespondWith(respond, WhoAmIAnswer(admitted.principal, access_.mode()));
    case HttpRoute::Handler::kStartPage:
      return AnswerStartPage(parts_->node.cluster_service(), respond);
    case HttpRoute::Handler::kMetrics:
      return AnswerMetrics(*parts_, respond);
    case HttpRoute::Handler::kStream:
      return respond([this, operation = route.operation, peer = request.peer, token = TokenOf(request)] {
        if (live_ == nullptr) return TextAnswer(503, "the node is stopping");
        return live_->Join([this, operation, peer, token] { return access_.Admit(operation, peer, token).ok(); });
      });
    case HttpRoute::Handler::kCluster:
      return AnswerAboutCluster(parts_->node, request, respond);
    case HttpRoute::Handler::kListKeys:
      return AnswerKeys(parts_->node.kv(), request, respond);
    case HttpRoute::Handler::kFolders:
      return AnswerFolders(parts_->node.kv(), request, respond);
    case HttpRoute::Handler::kLeases:
      return AnswerAboutLeases(parts_->node.leases(), admitted.principal, request, respond);
    case HttpRoute::Handler::kLocks:
      return AnswerLocks(parts_->node, admitted.principal, request, respond);
    case HttpRoute::Handler::kTraces:
      return AnswerAboutTraces(parts_->traces, request, respond);
    case HttpRoute::Handler::kActorCall:
      return actor_calls_.Answer(parts_->node, admitted.principal, request, respond);
    case HttpRoute::Handler::kWatch: {
      const ReconnectRounds& rounds = parts_->reconnect_rounds;
      const auto check_access = [this, &route, request, &rounds, opened_in = rounds.current()] {
        if (rounds.lasting() && rounds.DueSince(opened_in)) return CutOffError();
        const absl::StatusOr<Principal> principal = access_.Admit(route.operation, request.peer, TokenOf(request));
        return principal.ok() ? CheckRouteAccess(access_, route, *principal, request) : principal.status();
      };
      return watches_->Answer(request, check_access, respond);
    }
    case HttpRoute::Handler::kActorTypes:
    case HttpRoute::Handler::kListVirtualActors:
    case HttpRoute::Handler::kVirtualActor:
      return AnswerAboutVirtualActors(parts_->node, request, respond);
    case HttpRoute::Handler::kChangeVirtualActors:
      return ChangeVirtualActors(parts_->node, request, AuditOf(access_.audit(), route, admitted.principal), respond);
    case HttpRoute::Handler::kMessaging:
      return AnswerAboutMessaging(parts_->node, request, respond);
    case HttpRoute::Handler::kWebSocket:
      return RespondWith(respond, AnswerWebSocketHandshake(request, websocket_origins_, parts_->websocket));
    case HttpRoute::Handler::kKey:
      return AnswerAboutKey(parts_->node.kv(), request, respond);
  }
}

bool Door::MaySeeCluster(const HttpRequest& request) {
  if (access_.mode() != TlsMode::kRequired) return true;
  const std::string token = TokenOf(request);
  // An anonymous probe must not leave a denial in the audit log.
  if (token.empty() && !request.peer.certificate.has_value()) return false;
  const absl::StatusOr<Principal> principal = access_.Admit(kWhoAmIOperation, request.peer, token);
  return principal.ok() && principal->user->permissions.CanMonitor();
}

}  // namespace troupe
