// Checks the keys and actors that an HTTP request names against its caller's roles.
#ifndef TROUPE_SERVER_HTTP_ROUTE_ACCESS_H_
#define TROUPE_SERVER_HTTP_ROUTE_ACCESS_H_

#include "absl/status/status.h"
#include "server/access/access_control.h"
#include "server/http/http_server.h"
#include "server/http/routes.h"

namespace troupe {

// For a caller whom the route's rule has admitted. It needs only the request's head.
absl::Status CheckRouteAccess(AccessControl& access, const HttpRoute& route, const Principal& principal,
                              const HttpRequest& request);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_ROUTE_ACCESS_H_
