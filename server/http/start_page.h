// The console's page. Its tables of the status, the members and the shards are made here, so that they are there
// without JavaScript, too; with it, server/console/console.js takes over.
#ifndef TROUPE_SERVER_HTTP_START_PAGE_H_
#define TROUPE_SERVER_HTTP_START_PAGE_H_

#include "kvstore/admin/cluster_service.h"
#include "server/http/http_server.h"

namespace troupe {

void AnswerStartPage(ClusterService& service, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_START_PAGE_H_
