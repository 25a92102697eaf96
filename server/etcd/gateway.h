// etcd's JSON gateway: the gRPC methods over HTTP/1.1, on the same port.
//
//   curl http://127.0.0.1:2379/v3/kv/range -d '{"key":"Z3JlZXRpbmc="}'
//
// It only translates. The methods check access, and choose the texts of errors. Read next: gateway_routes.h and
// gateway_exchange.h.
#ifndef TROUPE_SERVER_ETCD_GATEWAY_H_
#define TROUPE_SERVER_ETCD_GATEWAY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "server/http/http_server.h"
#include "server/rpc/client_methods.h"

namespace troupe {
struct WebSocketLedger;
}  // namespace troupe

namespace troupe::etcd {

class EtcdProbes;
class GatewayExchange;
struct GatewayRoute;

// Works on a thread of its own. Its functions may be called on any other.
class JsonGateway {
 public:
  // The first three must outlive it. `buffer_bytes` limits each of: HTTP bodies, running requests, and queued
  // responses. One call may have half. The service limits what watches hold.
  JsonGateway(const ClientMethods& methods, EtcdProbes& probes, MethodStats& stats, size_t buffer_bytes);
  ~JsonGateway();

  void Serve(AcceptedConnection connection);
  size_t percent_used() const { return server_->percent_used(); }
  // Refuses new requests, drains streams, and waits for running calls until `deadline`. Afterwards no method is called
  // and no RpcStream lives. Handlers may keep their calls beyond the gateway's life.
  void Stop(Instant deadline);

 private:
  // The response to a request that is refused for its head.
  std::optional<HttpAnswer> Screen(const HttpRequest& request) const;
  // Returns the response if the request does not become a call.
  std::optional<HttpAnswer> Start(const HttpRequest& request, const HttpServer::Respond& respond);
  HttpAnswer Refuse(const GatewayRoute& route, const absl::Status& status) const;
  void Advance(uint64_t id);
  // Finds the clients that have left or stalled, once a second.
  void Sweep();

  const ClientMethods& methods_;
  EtcdProbes& probes_;
  MethodStats& stats_;
  const std::shared_ptr<WebSocketLedger> ledger_;
  // Only the server's thread uses these three.
  std::map<uint64_t, std::unique_ptr<GatewayExchange>> exchanges_;
  uint64_t last_id_ = 0;
  bool stopping_ = false;
  const std::unique_ptr<HttpServer> server_;  // destroyed first, since its thread uses the others
  EventLoop& loop_ = server_->loop();
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_GATEWAY_H_
