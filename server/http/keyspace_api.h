// The routes that read an etcd keyspace, for the console. A browser cannot use etcd's JSON gateway instead: that has a
// port of its own, which may be off, and it reaches only the caller's keyspace.
//
// Each request reads one page from the shard's leader. etcd's Range would also count all the keys after the page.
#ifndef TROUPE_SERVER_HTTP_KEYSPACE_API_H_
#define TROUPE_SERVER_HTTP_KEYSPACE_API_H_

#include "absl/status/status.h"
#include "server/api/api.h"
#include "server/http/http_server.h"

namespace troupe {

class Router;

absl::Status AuthorizeKeyspace(const FilterContext& context, const HttpRequest& request);

// The keys of a `keyspace` that have a `prefix`, without their values. A page of deleted keys is empty.
void AnswerKeyspaceKeys(Router& router, const HttpRequest& request, HttpServer::Respond respond);
// One `key` with its value.
void AnswerKeyspaceKey(Router& router, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_KEYSPACE_API_H_
