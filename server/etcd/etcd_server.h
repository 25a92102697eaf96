// The port of --etcd-listen, which serves etcd's v3 API over gRPC and as JSON. The main header of this module.
//
// It has its own RpcServer, because etcd's clients need larger replies and other error texts than Troupe's. Users and
// the audit log are the node's, and so is TLS unless the port has its own certificate. The logic is in kvstore/etcd/.
//
// Read next: methods.h, method_guard.h, gateway.h.
#ifndef TROUPE_SERVER_ETCD_ETCD_SERVER_H_
#define TROUPE_SERVER_ETCD_ETCD_SERVER_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "server/etcd/port_trust.h"
#include "server/rpc/rpc_server.h"

namespace troupe {

class TlsContext;
struct ApiBackend;

namespace etcd {

struct EtcdServerOptions {
  std::shared_ptr<TlsContext> tls;  // null if TLS is off
  PortTrust trust;
  RpcLimits limits;
  size_t http_buffer_bytes = 0;
  unsigned loops = 1;       // the threads for gRPC connections
  int hashing_threads = 1;  // how many of the executor's blocking threads may check passwords
};

// Call the functions in their order, one at a time. The stop may come without Serve.
class EtcdServer {
 public:
  explicit EtcdServer(EtcdServerOptions options);
  // After Serve, Shutdown must have succeeded.
  ~EtcdServer();

  // Until Serve, connections are closed unanswered, so that clients use their other endpoints. With an error in reply,
  // Go's client would keep sending a share of its writes here, and it retries none. The errors are those of ListenAt.
  absl::Status Listen(const std::string& host_port);
  // The host:port that was taken.
  const std::string& address() const;

  // The calls over both protocols. Any thread may read them.
  const MethodStats& stats() const;

  // `advertised` is the host:port for the member list. `api` must outlive Shutdown.
  absl::Status Serve(const ApiBackend& api, const std::string& advertised);
  // The highest usage of calls, streams or HTTP connections. Any thread may call it between Serve and Shutdown.
  size_t PercentOfCallsUsed() const;

  // These two work as those of GrpcServer.
  void AnnounceStop();
  [[nodiscard]] bool Shutdown(Duration timeout);

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_SERVER_ETCD_ETCD_SERVER_H_
