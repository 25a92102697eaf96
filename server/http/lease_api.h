// GET /api/v1/leases and /api/v1/lease: List and Describe of troupe.kv.v1.LeaseService, with the request's fields as
// query parameters and the response as JSON.
#ifndef TROUPE_SERVER_HTTP_LEASE_API_H_
#define TROUPE_SERVER_HTTP_LEASE_API_H_

#include <string>

#include "server/access/access_control.h"
#include "server/http/http_server.h"

namespace troupe {

class LeaseService;

// The `owner` for a caller's requests about leases. An administrator sees those of all users.
inline std::string VisibleLeaseOwner(const Principal& principal) {
  return principal.user->permissions.admin ? "" : principal.user->name;
}

void AnswerAboutLeases(LeaseService& service, const Principal& principal, const HttpRequest& request,
                       HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_LEASE_API_H_
