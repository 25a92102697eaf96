#include "server/http/routes.h"

#include <set>

namespace troupe {
namespace {

using Handler = HttpRoute::Handler;

// The first match counts.
constexpr HttpRoute kRoutes[] = {
    {"GET", "/livez", "GET /livez", Handler::kLive},
    {"GET", "/readyz", "GET /readyz", Handler::kReady},
    {"GET", "/console/*", "GET /console/*", Handler::kConsoleFile},
    {"GET", "/login", "GET /login", Handler::kLoginPage},
    {"POST", "/login", "POST /login", Handler::kLogin},
    {"POST", "/logout", "POST /logout", Handler::kLogout},
    {"GET", "/", "GET /", Handler::kStartPage},
    {"GET", "/metrics", "GET /metrics", Handler::kMetrics},
    {"GET", "/api/v1/whoami", kWhoAmIOperation, Handler::kWhoAmI},
    // These two show keys and values, so they need a grant on the keys rather than the monitor permission.
    {"GET", "/api/v1/keys", "GET /v1/kv/*", Handler::kListKeys},
    {"GET", "/api/v1/watch", "GET /v1/kv/*", Handler::kWatch},
    {"GET", "/api/v1/virtual/types", "GET /api/v1/*", Handler::kActorTypes},
    {"GET", "/api/v1/virtual/actors", "GET /api/v1/virtual/*", Handler::kListVirtualActors},
    {"GET", "/api/v1/virtual/*", "GET /api/v1/virtual/*", Handler::kVirtualActor},
    {"POST", "/api/v1/virtual/replay", "POST /api/v1/virtual/replay", Handler::kChangeVirtualActors},
    {"POST", "/api/v1/virtual/delete", "POST /api/v1/virtual/delete", Handler::kChangeVirtualActors},
    {"POST", "/api/v1/virtual/forget", "POST /api/v1/virtual/forget", Handler::kChangeVirtualActors},
    {"GET", "/api/v1/folders", "GET /api/v1/folders", Handler::kFolders},
    {"GET", "/api/v1/leases", "GET /api/v1/leases", Handler::kLeases},
    {"GET", "/api/v1/lease", "GET /api/v1/leases", Handler::kLeases},
    {"GET", "/api/v1/locks", "GET /api/v1/locks", Handler::kLocks},
    {"GET", "/api/v1/trace", "GET /api/v1/trace", Handler::kTraces},
    {"GET", "/api/v1/traces", "GET /api/v1/traces", Handler::kTraces},
    {"GET", "/api/v1/messaging/*", "GET /api/v1/*", Handler::kMessaging},
    {"GET", "/api/v1/stream", "GET /api/v1/*", Handler::kStream},
    {"GET", "/api/v1/*", "GET /api/v1/*", Handler::kCluster},
    {"GET", "/v1/kv/*", "GET /v1/kv/*", Handler::kKey},
    {"PUT", "/v1/kv/*", "PUT /v1/kv/*", Handler::kKey},
    {"DELETE", "/v1/kv/*", "DELETE /v1/kv/*", Handler::kKey},
    {"POST", "/v1/actors/*", "POST /v1/actors/*", Handler::kActorCall},
    {"GET", "/v1/rpc", "GET /v1/rpc", Handler::kWebSocket},
};

bool Matches(std::string_view pattern, std::string_view path) {
  return pattern.ends_with('*') ? path.starts_with(pattern.substr(0, pattern.size() - 1)) : path == pattern;
}

}  // namespace

const HttpRoute* FindHttpRoute(std::string_view method, std::string_view path) {
  if (method == "HEAD") method = "GET";
  for (const HttpRoute& route : kRoutes) {
    if (route.method == method && Matches(route.path, path)) return &route;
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

std::vector<std::string> HttpOperations() {
  std::set<std::string> operations;
  for (const HttpRoute& route : kRoutes) operations.emplace(route.operation);
  return {operations.begin(), operations.end()};
}

}  // namespace troupe
