// The WebSocket endpoint of docs/reference/http.md, which serves the gRPC server's client methods as JSON.
//
// The HTTP server checks the handshake (server/http/websocket_handshake.h) and hands the socket over. All else happens
// on this server's own thread, so that JSON conversion delays neither probes nor gRPC clients. Its calls have their own
// budget for the same reason.
//
// Read next: websocket_connection.h, call_multiplexer.h, websocket_call.h, json_frames.h.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_SERVER_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_SERVER_H_

#include <cstddef>
#include <memory>
#include <string>

#include "actor/base/time.h"
#include "cluster/tls/remote_peer.h"
#include "server/rpc/client_methods.h"
#include "server/websocket/websocket_stats.h"

namespace troupe {

// Thread-safe.
class WebSocketServer {
 public:
  // At most an eighth of the process's descriptor limit, since a connection with TLS needs three.
  static constexpr size_t kMaxConnections = 1024;
  static constexpr size_t kMaxCalls = 16'384;

  // `methods` must stay valid until Stop. The limits on bytes are taken from `limits`.
  WebSocketServer(const ClientMethods& methods, const RpcLimits& limits, std::string node_name);
  ~WebSocketServer();

  size_t max_connections() const;
  bool HasRoom() const;
  // Takes over a socket whose handshake is complete, and keeps `reservation` until it has closed it. If a quarter of
  // the connections that are allowed have not authenticated, the oldest of those is closed.
  void Serve(int fd, std::string first_bytes, RemotePeer peer, std::shared_ptr<void> reservation);

  // Begins a graceful stop: refuses new calls, ends streams, and closes each connection when its calls have ended.
  void Drain();
  // Waits for that, and cuts off what is left at the deadline. Returns false if a unary call is still with its handler.
  [[nodiscard]] bool Stop(Instant deadline);

  WebSocketStats& stats();
  size_t PercentOfCallsUsed() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_SERVER_H_
