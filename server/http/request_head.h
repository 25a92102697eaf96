// The rules of RFC 9112 for a request's target and headers that libmicrohttpd leaves to its caller.
#ifndef TROUPE_SERVER_HTTP_REQUEST_HEAD_H_
#define TROUPE_SERVER_HTTP_REQUEST_HEAD_H_

#include <optional>

#include "server/http/http_server.h"

struct MHD_Connection;

namespace troupe {

// Fills in the headers and the query of `request`, whose path and peer must be set. An absolute target
// (http://host/path) becomes the path and the Host header. Returns the response to send if the headers are malformed or
// ambiguous.
std::optional<HttpAnswer> ReadRequestHead(MHD_Connection* connection, HttpRequest& request);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_REQUEST_HEAD_H_
