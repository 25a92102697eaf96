// The table of HTTP routes. Each belongs to an operation, under whose name server/access/rules.h has a rule.
#ifndef TROUPE_SERVER_HTTP_ROUTES_H_
#define TROUPE_SERVER_HTTP_ROUTES_H_

#include <string>
#include <string_view>
#include <vector>

namespace troupe {

inline constexpr std::string_view kWhoAmIOperation = "GET /api/v1/whoami";
// Stands for every request that matches no route. It must not have a rule.
inline constexpr std::string_view kNoRouteOperation = "HTTP (no such route)";

struct HttpRoute {
  enum class Handler {
    kLive,
    kReady,
    kConsoleFile,
    kLoginPage,
    kLogin,
    kLogout,
    kWhoAmI,
    kStartPage,
    kMetrics,
    kStream,
    kCluster,
    kListKeys,
    kFolders,
    kWatch,
    kLeases,
    kLocks,
    kTraces,
    kActorTypes,
    kListVirtualActors,
    kVirtualActor,
    kChangeVirtualActors,
    kMessaging,
    kKey,
    kActorCall,
    kWebSocket,
  };

  std::string_view method;
  std::string_view path;  // a final * matches any rest
  std::string_view operation;
  Handler handler;

  bool IsProbe() const { return handler == Handler::kLive || handler == Handler::kReady; }
};

// Null if there is none. HEAD counts as GET.
const HttpRoute* FindHttpRoute(std::string_view method, std::string_view path);
// For the Allow header. Empty if no route has this path.
std::string AllowedHttpMethods(std::string_view path);
// The operations of all routes, each once.
std::vector<std::string> HttpOperations();

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ROUTES_H_
