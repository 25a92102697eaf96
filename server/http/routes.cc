#include "server/http/routes.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "server/console/files.h"
#include "server/http/browser_rules.h"
#include "server/http/cluster_api.h"
#include "server/http/folder_api.h"
#include "server/http/key_api.h"
#include "server/http/keyspace_api.h"
#include "server/http/lock_api.h"
#include "server/http/login.h"
#include "server/http/messaging_api.h"
#include "server/http/metrics.h"
#include "server/http/request_options.h"
#include "server/http/rpc_route.h"
#include "server/http/start_page.h"
#include "server/http/websocket_handshake.h"
#include "server/rpc/reconnect_rounds.h"
#include "support/text.h"

namespace troupe {
namespace {

// What the * of the route's pattern has matched.
std::string RestOfPath(const RouteCall& call) {
  const std::string_view pattern = call.route.pattern;
  return call.request.path.substr(pattern.find('*') - pattern.find('/'));
}

HttpAnswer FileAnswer(const std::string& name) {
  for (const ConsoleFile& file : ConsoleFiles()) {
    if (file.name == name) return {200, std::string(file.text), {{"Content-Type", std::string(file.type)}}};
  }
  return TextAnswer(404, "there is no such file");
}

bool MaySeeCluster(AccessControl& access, const HttpRequest& request) {
  if (access.mode() != TlsMode::kRequired) return true;
  const std::string token = TokenOf(request);
  // An anonymous probe must not leave a denial in the audit log.
  if (token.empty() && !request.peer.certificate.has_value()) return false;
  const absl::StatusOr<Principal> principal = access.Admit(kWhoAmIOperation, request.peer, token);
  return principal.ok() && principal->user->permissions.CanMonitor();
}

void ServeLiveness(const RouteCall& call) { call.Answer(call.backend.readiness.AnswerLiveness()); }
void ServeConsoleFile(const RouteCall& call) { call.Answer(FileAnswer(RestOfPath(call))); }
void ServeLoginPage(const RouteCall& call) { call.Answer(FileAnswer("login.html")); }
void ServeLogin(const RouteCall& call) { call.Answer(LoginAnswer(call.backend.access, call.request)); }
void ServeLogout(const RouteCall& call) { call.Answer(LogoutAnswer()); }
void ServeWhoAmI(const RouteCall& call) { call.Answer(WhoAmIAnswer(call.principal, call.backend.access.mode())); }
void ServeStartPage(const RouteCall& call) { AnswerStartPage(call.node().cluster_service(), call.respond); }
void ServeMetrics(const RouteCall& call) { AnswerMetrics(*call.backend.parts, call.respond); }
void ServeConfig(const RouteCall& call) { AnswerConfig(call.node().cluster_service(), call.respond); }
void ServeTree(const RouteCall& call) { AnswerTree(call.node().actor_service(), call.request, call.respond); }
void ServeKey(const RouteCall& call) { AnswerAboutKey(call.node().kv(), call.request, call.respond); }
void ServeFolders(const RouteCall& call) { AnswerFolders(call.node().kv(), call.request, call.respond); }
void ServeLocks(const RouteCall& call) { AnswerLocks(call.node(), call.principal, call.request, call.respond); }
void ServePoolState(const RouteCall& call) { AnswerPoolState(call.node().state_pools(), call.request, call.respond); }
void ServePoolKeys(const RouteCall& call) { AnswerPoolKeys(call.node().state_pools(), call.request, call.respond); }

void ServeTopicRecords(const RouteCall& call) {
  AnswerTopicRecords(call.node().durable_topics(), call.request, call.respond);
}

void ServeKeyspaceKeys(const RouteCall& call) {
  AnswerKeyspaceKeys(call.node().kv().router(), call.request, call.respond);
}

void ServeKeyspaceKey(const RouteCall& call) {
  AnswerKeyspaceKey(call.node().kv().router(), call.request, call.respond);
}

void ServeReadiness(const RouteCall& call) {
  call.Answer(call.backend.readiness.Answer(call.request, MaySeeCluster(call.backend.access, call.request)));
}

void ServeNamedActor(const RouteCall& call) {
  AnswerAboutActor(call.node().actor_service(), Unescaped(RestOfPath(call)), call.respond);
}

void ServeActorCall(const RouteCall& call) {
  const FilterContext context{call.backend.access, call.principal, call.route.operation().name};
  call.backend.actor_calls.Answer(call.node(), context, call.request, call.respond);
}

// Long polls would use up the few places for running requests. So a route counts as one more type of actor calls.
void ServeLongPoll(const RouteCall& call) {
  CallSlots& slots = call.backend.actor_calls.slots();
  const std::string route(call.route.pattern);
  if (!slots.Acquire(route, /*payload_bytes=*/0)) {
    return call.Answer(JsonFailure(
        absl::ResourceExhaustedError("too many HTTP calls wait at this node; retry shortly, or use an SDK")));
  }
  const HttpServer::Respond releasing = [&slots, route, respond = call.respond](std::function<HttpAnswer()> make) {
    respond([&slots, route, make = std::move(make)] {
      slots.Release(route, /*payload_bytes=*/0);
      return make();
    });
  };
  AnswerWithRpc({call.backend, call.route, call.principal, call.request, releasing});
}

void ServeWebSocket(const RouteCall& call) {
  call.Answer(AnswerWebSocketHandshake(call.request, call.backend.websocket_origins, call.backend.parts->websocket));
}

// For a stream, which must end when its caller loses access.
auto Readmission(const RouteCall& call) {
  HttpRequest head{.query = call.request.query, .headers = call.request.headers, .peer = call.request.peer};
  return [&access = call.backend.access, &route = call.route, head = std::move(head)] {
    return route.Admit(access, head).status();
  };
}

void ServeLiveUpdates(const RouteCall& call) {
  call.respond([&live = call.backend.live, admit = Readmission(call)] {
    return live == nullptr ? TextAnswer(503, "the node is stopping") : live->Join([admit] { return admit().ok(); });
  });
}

void ServeWatch(const RouteCall& call) {
  const ReconnectRounds& rounds = call.backend.parts->api.reconnect_rounds;
  const Quarantine& quarantine = call.node().quarantine();
  const auto check = [admit = Readmission(call), &rounds, &quarantine, opened_in = rounds.current()] {
    if (quarantine.active()) return quarantine.Check();
    return rounds.lasting() && rounds.DueSince(opened_in) ? CutOffError() : admit();
  };
  call.backend.watches->Answer(call.request, check, call.respond);
}

HttpAnswer NoSuchPath(const std::string& name, const char* others) {
  return JsonFailure(absl::NotFoundError(absl::StrCat("there is no ", name, "; the paths are: ", others)));
}

void ServeUnknownVirtual(const RouteCall& call) {
  const std::string name = RestOfPath(call);
  if (FindHttpRoute("POST", call.request.path) != nullptr) {
    return call.Answer(
        MethodNotAllowed("POST", name == "replay" ? "dead letters are replayed by POST" : "this needs POST"));
  }
  call.Answer(NoSuchPath(Quoted(name, kMaxQuotedParameterBytes),
                         "types, actors, describe, status, events, dead_letters, run, replay, delete, forget"));
}

void ServeUnknownMessaging(const RouteCall& call) {
  call.Answer(NoSuchPath(Quoted(RestOfPath(call), kMaxQuotedParameterBytes),
                         "subscriptions, topics, worker_pools, state_pools, topic, records, state, state_keys"));
}

void ServeUnknown(const RouteCall& call) {
  call.Answer(NoSuchPath(RestOfPath(call),
                         "status, members, shards, placement, nodes, actors, actors/NAME, tree, events, "
                         "config, keys, folders, leases, locks, traces, virtual/types, stream, whoami"));
}

HttpAnswer DenyStartPage(const HttpRequest& request, const absl::Status& denial) {
  return RedirectDeniedBrowser(request, denial).value_or(DenialAnswer(request, denial));
}

// The first match counts, after the routes of the RPCs.
std::vector<HttpRoute> OwnRoutes() {
  const RouteOptions probe{.needs_node = false, .allows_plaintext = true, .counted = false};
  const RouteOptions without_node{.needs_node = false};
  const RouteOptions monitoring{.audited_as = kMonitoringRoutes};
  const RouteOptions calling{.authorize = AuthorizeActorCall, .deny = CallDenialAnswer, .counted = false};
  const RouteOptions inspecting{.rpc = ApiMethods().at("/troupe.actor.v1.VirtualActorService/ListDeadLetters")};
  const RouteOptions fetching{.rpc = ApiMethods().at("/troupe.messaging.v1.DurableTopicService/Fetch")};
  const RouteOptions reading_pool{.rpc = ApiMethods().at("/troupe.messaging.v1.StatePoolService/GetState")};
  return {
      {"GET /v1/kv/*", ServeKey, allow::kGranted, {.authorize = AuthorizeKey}},
      {"PUT /v1/kv/*", ServeKey, allow::kGranted, {.authorize = AuthorizeKey}},
      {"DELETE /v1/kv/*", ServeKey, allow::kGranted, {.authorize = AuthorizeKey}},
      {"POST /v1/actors/*", ServeActorCall, allow::kGranted, calling},
      {kWebSocketHello.name, ServeWebSocket, kWebSocketHello.rule},
      {"GET /livez", ServeLiveness, allow::kAnyone, probe},
      {"GET /readyz", ServeReadiness, allow::kAnyone, probe},
      {"GET /console/*", ServeConsoleFile, allow::kAnyone, without_node},
      {"GET /login", ServeLoginPage, allow::kAnyone, without_node},
      {"POST /login", ServeLogin, allow::kAnyone, without_node},
      {"POST /logout", ServeLogout, allow::kAnyone, without_node},
      {kWhoAmIOperation.name, ServeWhoAmI, kWhoAmIOperation.rule, without_node},
      {"GET /", ServeStartPage, allow::kMonitor, {.deny = DenyStartPage}},
      {"GET /metrics", ServeMetrics, allow::kMonitor},
      {"GET /api/v1/watch", ServeWatch, allow::kGranted, {.audited_as = kKeyReadRoutes, .authorize = AuthorizeWatch}},
      {"GET /api/v1/folders", ServeFolders, allow::kGranted, {.rpc = ApiMethods().at("/troupe.kv.v1.KvService/List")}},
      {"GET /api/v1/locks", ServeLocks, allow::kOwner, {.rpc = ApiMethods().at("/troupe.kv.v1.LeaseService/List")}},
      {"GET /api/v1/keyspace/keys", ServeKeyspaceKeys, allow::kGranted, {.authorize = AuthorizeKeyspace}},
      {"GET /api/v1/keyspace/key", ServeKeyspaceKey, allow::kGranted, {.authorize = AuthorizeKeyspace}},
      {"GET /api/v1/messaging/records", ServeTopicRecords, allow::kGranted, fetching},
      {"GET /api/v1/messaging/state", ServePoolState, allow::kGranted, reading_pool},
      {"GET /api/v1/messaging/state_keys", ServePoolKeys, allow::kGranted, reading_pool},
      {"GET /api/v1/stream", ServeLiveUpdates, allow::kMonitor, monitoring},
      {"GET /api/v1/config", ServeConfig, allow::kMonitor, monitoring},
      {"GET /api/v1/tree", ServeTree, allow::kMonitor, monitoring},
      {"GET /api/v1/actors/*", ServeNamedActor, allow::kMonitor, monitoring},
      {"GET /api/v1/virtual/*", ServeUnknownVirtual, allow::kGranted, inspecting},
      {"GET /api/v1/messaging/*", ServeUnknownMessaging, allow::kMonitor, monitoring},
      {"GET /api/v1/*", ServeUnknown, allow::kMonitor},
  };
}

std::vector<HttpRoute> AllRoutes() {
  std::vector<HttpRoute> routes;
  for (const auto& [path, rpc] : ApiMethods()) {
    if (rpc->http.pattern.empty()) continue;
    const bool polls = rpc->options.kind == RpcMethod::Kind::kLongPoll;
    CHECK(rpc->handler.serve_parsed != nullptr && (polls || rpc->options.kind == RpcMethod::Kind::kUnary)) << path;
    const RouteOptions options{.audited_as = rpc->http.audited_as, .rpc = rpc, .counted = !polls};
    routes.push_back({rpc->http.pattern, polls ? ServeLongPoll : AnswerWithRpc, rpc->rule, options});
  }
  for (const HttpRoute& route : OwnRoutes()) {
    const bool filtered = route.options.rpc != nullptr || route.options.authorize != nullptr;
    CHECK_EQ(filtered, route.rule.who == AccessRule::Who::kGranted) << "the filter of " << route.pattern;
    routes.push_back(route);
  }
  return routes;
}

bool MatchesPattern(std::string_view pattern, std::string_view target) {
  return pattern.ends_with('*') ? target.starts_with(pattern.substr(0, pattern.size() - 1)) : target == pattern;
}

}  // namespace

absl::StatusOr<Principal> HttpRoute::Admit(AccessControl& access, const HttpRequest& request) const {
  absl::StatusOr<Principal> principal = access.Admit(operation(), request.peer, TokenOf(request));
  if (!principal.ok() || principal->unrestricted() || rule.who != AccessRule::Who::kGranted) return principal;
  const FilterContext context{access, *principal, operation().name};
  absl::Status allowed =
      options.rpc != nullptr ? AuthorizeQuery(*options.rpc, context, request) : options.authorize(context, request);
  if (!allowed.ok()) return allowed;
  return principal;
}

const std::vector<HttpRoute>& HttpRoutes() {
  static const auto* const routes = new std::vector<HttpRoute>(AllRoutes());
  return *routes;
}

const HttpRoute* FindHttpRoute(std::string_view method, std::string_view path) {
  std::string target(method == "HEAD" ? "GET" : method);
  target.append(" ").append(path);
  for (const HttpRoute& route : HttpRoutes()) {
    if (MatchesPattern(route.pattern, target)) return &route;
  }
  return nullptr;
}

std::string AllowedHttpMethods(std::string_view path) {
  std::string allowed;
  for (const char* method : {"GET", "HEAD", "POST", "PUT", "DELETE"}) {
    if (FindHttpRoute(method, path) != nullptr) allowed.append(allowed.empty() ? "" : ", ").append(method);
  }
  return allowed;
}

}  // namespace troupe
