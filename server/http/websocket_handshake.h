// GET /v1/rpc: the opening handshake of a WebSocket (RFC 6455, section 4.2), with the check of its origin. The caller
// authenticates later, in its first frame, so the request's cookies and Authorization header count for nothing.
#ifndef TROUPE_SERVER_HTTP_WEBSOCKET_HANDSHAKE_H_
#define TROUPE_SERVER_HTTP_WEBSOCKET_HANDSHAKE_H_

#include <string>
#include <vector>

#include "server/http/http_server.h"
#include "server/websocket/websocket_server.h"

namespace troupe {

// `origins` are those of --websocket-origins. `server` must outlive the HTTP server's Stop.
HttpAnswer AnswerWebSocketHandshake(const HttpRequest& request, const std::vector<std::string>& origins,
                                    WebSocketServer& server);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_WEBSOCKET_HANDSHAKE_H_
