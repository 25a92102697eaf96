// One request to the gateway, from the call of its method to the end of its response.
#ifndef TROUPE_SERVER_ETCD_GATEWAY_EXCHANGE_H_
#define TROUPE_SERVER_ETCD_GATEWAY_EXCHANGE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/etcd/gateway_routes.h"
#include "server/http/http_server.h"
#include "server/rpc/method_stats.h"
#include "server/websocket/websocket_call.h"

namespace troupe::etcd {

class GatewayCall;

// Only the HTTP server's thread may use it. Its destruction cancels the call.
class GatewayExchange {
 public:
  // The `wake` of `caller` must schedule Advance.
  GatewayExchange(const GatewayRoute& route, std::shared_ptr<WebSocketCaller> caller, HttpServer::Respond respond,
                  MethodStats& stats);
  ~GatewayExchange();

  // After an error, the method was not called, and nothing is sent.
  absl::Status Start(const RpcMethod& method, const HttpRequest& request);
  // Passes on what the method has sent, as far as the client takes it. Returns false when the exchange is over.
  bool Advance();
  void Drain();

 private:
  absl::Status Append(const std::string& serialized);
  // Some clients parse each HTTP chunk as one response.
  std::string Framed(const std::string& line) const;
  // Returns false if no part of a watch's response is waiting.
  bool SendPiece();
  void Finish(const absl::Status& status);
  void SendAnswer(HttpAnswer answer);

  const GatewayRoute& route_;
  const std::shared_ptr<WebSocketCaller> caller_;
  const HttpServer::Respond respond_;
  MethodStats& stats_;
  const Instant started_ = EventLoop::Now();
  absl::StatusCode outcome_ = absl::StatusCode::kCancelled;
  HttpStream::Chunks chunks_ = HttpStream::Chunks::kAutomatic;
  std::shared_ptr<GatewayCall> call_;
  std::unique_ptr<RpcStream> rpc_stream_;
  std::shared_ptr<HttpStream> http_stream_;  // of a watch, from its first message on
  Instant waiting_since_ = started_;         // for the response to begin, or for the client to take a piece
  std::string json_;
  size_t line_charge_ = 0;  // of the caller's share, for the line that is being sent
  // The method releases a message's memory in this callback, so it must wait until the JSON is sent.
  std::function<void()> when_sent_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_GATEWAY_EXCHANGE_H_
