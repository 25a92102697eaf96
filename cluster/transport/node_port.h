// The node's one port. It takes connections, and gives each to the protocol that its first bytes name: the lanes of
// peers (lane_socket.h), or gRPC, which is everything else. With TLS, it does the handshake first.
#ifndef TROUPE_CLUSTER_TRANSPORT_NODE_PORT_H_
#define TROUPE_CLUSTER_TRANSPORT_NODE_PORT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "cluster/transport/accepted_connection.h"
#include "cluster/transport/event_loop.h"
#include "cluster/transport/transport.h"

namespace troupe {

class TlsContext;

//   Limits: 1,024 connections that have not said what they are, which they must within 10 s, including the handshake.
//           The last 32 descriptors of the process are for the node's own use. At either limit, a new connection
//           replaces the oldest of those, or is closed if there is none.
class NodePort {
 public:
  // Both take over the socket, which does not block. They are called on the loop's thread.
  using TakeLane = std::function<void(int fd, Lane lane)>;
  using TakeOther = std::function<void(int fd, std::string first_bytes)>;
  // The same for a port that may have TLS. A lane's first bytes are those after its greeting.
  using LaneHandler = std::function<void(AcceptedConnection connection, Lane lane)>;
  using ClientHandler = std::function<void(AcceptedConnection connection)>;

  // What clients may speak. With kGrpcAndHttp1, the handler tells them apart with AcceptedConnection::IsHttp2.
  enum class ClientProtocols { kGrpc, kGrpcAndHttp1 };

  explicit NodePort(std::shared_ptr<EventLoop> loop);
  // Accepts both TLS and plaintext; what plaintext may do is up to the handlers.
  NodePort(std::shared_ptr<EventLoop> loop, std::shared_ptr<TlsContext> tls,
           ClientProtocols protocols = ClientProtocols::kGrpc);
  ~NodePort();

  // Takes `host_port` at all addresses of the host, with any free port if it is 0, but accepts nothing yet.
  absl::Status Listen(const std::string& host_port);
  // host:port, with the port that was taken.
  const std::string& address() const;

  // Accepts connections from now on. Called once.
  void Accept(TakeLane take_lane, TakeOther take_other);
  // A port with TLS needs this in place of Accept.
  void AcceptConnections(LaneHandler on_lane, ClientHandler on_client);
  // The number of connections that were closed for lack of descriptors, and since too many had said nothing yet.
  struct Refused {
    uint64_t for_descriptors = 0;
    uint64_t for_silence = 0;
  };
  Refused refused() const;

  // Accepts no more, and gives the port back. No callback comes afterwards. Must not be called on the loop's thread.
  void Close();

 private:
  class Impl;
  const std::shared_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_NODE_PORT_H_
