// GET /api/v1/locks: the locks and elections that have a holder. Nothing indexes their names, but every place in a
// lock's queue is a key of a lease. So a page visits some of the caller's leases, and observes the locks that it finds.
#ifndef TROUPE_SERVER_HTTP_LOCK_API_H_
#define TROUPE_SERVER_HTTP_LOCK_API_H_

#include "server/access/access_control.h"
#include "server/http/http_server.h"

namespace troupe {

class TroupeNode;

void AnswerLocks(TroupeNode& node, const Principal& principal, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_LOCK_API_H_
