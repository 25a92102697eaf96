// Keys over HTTP: GET, PUT and DELETE of /v1/kv/KEY, or of /v1/kv/?key=KEY, which also does for the keys . and .. that
// browsers take for a way through folders. A key's version is its ETag.
//
//   If-Match: "7"        only if the key has this version, or one of a list; * if it exists
//   If-None-Match: *     only if the key does not exist; with versions, only if it has none of them
//   ?ttl=30m             PUT: the key ends after this time
//   ?max_age=5s          GET: an answer that old will do, from any copy; or any
//   ?timeout=2s          how long to wait (5s)
//
// Errors are the sentences that the CLI prints: 404 no such key, 412 the condition does not hold, 429 too much waits,
// 503 the shard cannot be reached, 504 no answer in time.
#ifndef TROUPE_SERVER_HTTP_KEY_API_H_
#define TROUPE_SERVER_HTTP_KEY_API_H_

#include <string>

#include "kvstore/service/kv_service.h"
#include "server/api/api.h"
#include "server/http/http_server.h"

namespace troupe {

inline constexpr char kKeyPath[] = "/v1/kv/";

// The key that a request names; empty if it names none.
std::string KeyIn(const HttpRequest& request);
absl::Status AuthorizeKey(const FilterContext& context, const HttpRequest& request);
void AnswerAboutKey(KvService& service, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_KEY_API_H_
