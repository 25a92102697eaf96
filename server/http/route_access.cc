#include "server/http/route_access.h"

#include <string>

#include "server/http/actor_call_api.h"
#include "server/http/key_api.h"
#include "server/http/watch_api.h"

namespace troupe {

absl::Status CheckRouteAccess(AccessControl& access, const HttpRoute& route, const Principal& principal,
                              const HttpRequest& request) {
  const auto need = [&](AccessKind kind, const std::string& target) {
    return access.Check(principal, route.operation, {kind, target});
  };
  switch (route.handler) {
    case HttpRoute::Handler::kKey: {
      absl::Status allowed = request.Reads() ? absl::OkStatus() : need(AccessKind::kWrite, KeyIn(request));
      return allowed.ok() && RevealsKey(request) ? need(AccessKind::kRead, KeyIn(request)) : allowed;
    }
    case HttpRoute::Handler::kListKeys:
    case HttpRoute::Handler::kFolders:
      return need(AccessKind::kList, request.Query("prefix"));
    case HttpRoute::Handler::kWatch:
      return access.Check(principal, route.operation, AccessForWatch(request));
    case HttpRoute::Handler::kLeases:
    case HttpRoute::Handler::kLocks:
      return need(AccessKind::kLease, "");
    case HttpRoute::Handler::kActorCall:
      return need(AccessKind::kCall, CalledActor(request));
    case HttpRoute::Handler::kListVirtualActors:
      return need(AccessKind::kCallPrefix, PrefixOfActorType(request.Query("type")) + request.Query("id_prefix"));
    case HttpRoute::Handler::kVirtualActor: {
      const std::string actor = request.Query("actor");
      const std::string prefix = PrefixOfActorType(request.Query("type"));
      if (prefix.empty()) return need(AccessKind::kCall, actor);
      // kCall also keeps the reserved types to administrators.
      absl::Status allowed = need(AccessKind::kCallPrefix, prefix);
      if (allowed.ok()) allowed = need(AccessKind::kCall, prefix);
      return allowed.ok() && !actor.empty() ? need(AccessKind::kCall, actor) : allowed;
    }
    default:
      return absl::OkStatus();
  }
}

}  // namespace troupe
