// Serves the tables of server/api/ over gRPC, behind the guards of this module. No gRPC type passes below it, and its
// header shows none either.
//
// Read next: server/api/api.h, grpc_guard.h, join_guard.h, cut_off_guard.h.
#ifndef TROUPE_SERVER_GRPC_GRPC_SERVER_H_
#define TROUPE_SERVER_GRPC_GRPC_SERVER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/transport/tcp_transport.h"
#include "server/api/api.h"
#include "server/node/node.h"
#include "server/rpc/client_methods.h"
#include "server/rpc/rpc_call.h"
#include "server/rpc/rpc_server.h"

namespace troupe {

struct GrpcServerOptions {
  AccessControl& access;  // checks every call, and must outlive the server
  RpcLimits limits = {};
  unsigned loops = 1;  // the threads for clients' connections; with 1 they share the port's
  // Until ReleaseConnections, new HTTP/2 connections get no reply, so gRPC clients keep using other nodes. For slow
  // work before the transport starts, such as recovering the store; it would reject streams from other nodes anyway.
  bool hold_connections = false;
};

// Serves the node's services, health and reflection on the node's port, which the transport holds.
class GrpcServer {
 public:
  // Takes the port, without serving yet; port 0 takes any free one. kUnavailable says why the port cannot be had, and
  // who has it as far as that can be known. From now on the port serves the lanes of `transport`, which must outlive
  // the server, and `peer_methods` (see RpcMethod::peer_loop). Client calls wait for RejectWhileJoining or Serve.
  static absl::StatusOr<std::unique_ptr<GrpcServer>> Listen(const std::string& host_port, TcpTransport& transport,
                                                            GrpcServerOptions options,
                                                            std::map<std::string, RpcMethod> peer_methods = {});
  // Closes the port and all connections, unless Shutdown has. After Serve, Shutdown must have succeeded.
  ~GrpcServer();

  void ReleaseConnections();

  // The host:port that was taken.
  const std::string& address() const;

  // Until Serve, fails calls with `reason` instead of letting them wait; health checks say NOT_SERVING. May be called
  // again with a newer reason.
  void RejectWhileJoining(const ApiBackend& api, const absl::Status& reason);

  // The same while there is no node yet, until RejectWhileJoining or Serve.
  void RejectBeforeStart(const absl::Status& reason);

  // Answers calls from now on. The node must outlive Shutdown.
  void Serve(const ApiBackend& api);

  // For the WebSocket endpoint. Valid after Serve; the methods may be called until Shutdown's `drain_others` returns.
  const ClientMethods& client_methods() const;
  // As that of RpcServer. Any thread may call it between Serve and Shutdown.
  size_t PercentOfCallsUsed() const;

  // Health checks say NOT_SERVING from now on, while calls are still served. Call it first when the node stops.
  void AnnounceStop();

  // Closes the port, tells clients to go elsewhere, serves the calls that they have already sent, for at most
  // `timeout`, and stops the transport. Returns false when some calls did not finish: they may still come back to this
  // object, so do not destroy it, but end the process. `after_calls` runs while the transport still works.
  // `drain_others` does the same for the users of client_methods() by its deadline, and returns false in the same case.
  [[nodiscard]] bool Shutdown(absl::Duration timeout, const std::function<void()>& after_calls = nullptr,
                              const std::function<bool(Instant deadline)>& drain_others = nullptr);

 private:
  class Impl;
  explicit GrpcServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_GRPC_SERVER_H_
