// The HTTP routes. Most come from the rows of server/api/ that have a path. The others are in the table of routes.cc.
// No route has permissions of its own for keys or actors: it applies the filter of an RPC.
#ifndef TROUPE_SERVER_HTTP_ROUTES_H_
#define TROUPE_SERVER_HTTP_ROUTES_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/api/api.h"
#include "server/http/actor_call_api.h"
#include "server/http/answers.h"
#include "server/http/live.h"
#include "server/http/node_parts.h"
#include "server/http/readiness.h"
#include "server/http/watch_api.h"

namespace troupe {

// What the routes work with. Only the server's thread may use it.
struct HttpBackend {
  AccessControl& access;
  const std::vector<std::string> websocket_origins;
  ActorCallApi actor_calls;
  Readiness readiness = {};
  // These are set while the node serves.
  std::optional<NodeParts> parts = std::nullopt;
  std::shared_ptr<Live> live = nullptr;
  std::shared_ptr<WatchApi> watches = nullptr;
};

struct HttpRoute;

// An admitted request. Valid until the route's function returns.
struct RouteCall {
  HttpBackend& backend;
  const HttpRoute& route;
  const Principal& principal;
  const HttpRequest& request;
  const HttpServer::Respond& respond;

  TroupeNode& node() const { return backend.parts->node; }
  void Answer(HttpAnswer answer) const { RespondWith(respond, std::move(answer)); }
};

struct RouteOptions {
  std::string_view audited_as = {};  // in place of the pattern
  // If the rule depends on grants, one of these checks them, from the request's head alone.
  const ApiMethod* rpc = nullptr;  // its request has the route's parameters as fields
  absl::Status (*authorize)(const FilterContext&, const HttpRequest&) = nullptr;
  HttpAnswer (*deny)(const HttpRequest&, const absl::Status& denial) = DenialAnswer;
  bool needs_node = true;
  bool allows_plaintext = false;  // even where TLS is required
  bool counted = true;            // against the limit on running requests
};

struct HttpRoute {
  std::string_view pattern;  // the method and the path, in which a final * matches any rest
  void (*answer)(const RouteCall&);
  AccessRule rule;
  RouteOptions options = {};

  GuardedOperation operation() const { return {options.audited_as.empty() ? pattern : options.audited_as, rule}; }
  // Authenticates the caller, and checks the rule and the grants.
  absl::StatusOr<Principal> Admit(AccessControl& access, const HttpRequest& request) const;
};

const std::vector<HttpRoute>& HttpRoutes();
// Null if there is none. HEAD counts as GET.
const HttpRoute* FindHttpRoute(std::string_view method, std::string_view path);
// For the Allow header. Empty if no route has this path.
std::string AllowedHttpMethods(std::string_view path);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ROUTES_H_
