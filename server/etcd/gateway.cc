#include "server/etcd/gateway.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "kvstore/etcd/model/errors.h"
#include "server/etcd/gateway_exchange.h"
#include "server/etcd/gateway_routes.h"
#include "server/etcd/probes.h"
#include "server/http/answers.h"
#include "server/rpc/method_stats.h"

namespace troupe::etcd {
namespace {

constexpr size_t kGatewayConnections = 1536;
constexpr size_t kGatewayStreams = 1024;
constexpr size_t kGatewayBodyBytes = 3 << 20;
// For the routes that anyone may call.
constexpr size_t kGatewayOpenBodyBytes = 4 << 10;

std::shared_ptr<WebSocketLedger> NewGatewayLedger(size_t buffer_bytes) {
  const size_t half = std::max(buffer_bytes / 2, 2 * kGatewayBodyBytes);
  return std::make_shared<WebSocketLedger>(Amounts{2 * kGatewayConnections, 2 * half, 2 * half, SIZE_MAX},
                                           Amounts{kGatewayConnections, half, half, 0});
}

absl::Status CheckBodyLength(const GatewayRoute& route, const HttpRequest& request) {
  const bool is_open = route.uses_get() || route.kind == GatewayRoute::Kind::kLogin;
  if (is_open && request.headers.contains("transfer-encoding")) {
    return absl::InvalidArgumentError("this request needs a Content-Length");
  }
  uint64_t length = 0;
  if (!absl::SimpleAtoi(request.Header("content-length"), &length)) return absl::OkStatus();
  return length > (is_open ? kGatewayOpenBodyBytes : kGatewayBodyBytes) ? kRequestTooLarge() : absl::OkStatus();
}

}  // namespace

JsonGateway::JsonGateway(const ClientMethods& methods, EtcdProbes& probes, MethodStats& stats, size_t buffer_bytes)
    : methods_(methods),
      probes_(probes),
      stats_(stats),
      ledger_(NewGatewayLedger(buffer_bytes)),
      server_(HttpServer::WithoutPort({.connections = kGatewayConnections,
                                       .buffered_bytes = buffer_bytes,
                                       .streams = kGatewayStreams,
                                       .body_bytes = kGatewayBodyBytes})) {
  server_->Serve(
      [this](const HttpRequest& request, const HttpServer::Respond& respond) {
        if (std::optional<HttpAnswer> answer = Start(request, respond)) RespondWith(respond, *std::move(answer));
      },
      [this](const HttpRequest& request) { return Screen(request); });
  loop_.Post([this] { Sweep(); });
}

JsonGateway::~JsonGateway() { Stop(EventLoop::Now()); }

void JsonGateway::Serve(AcceptedConnection connection) { server_->Adopt(std::move(connection)); }

void JsonGateway::Stop(Instant deadline) {
  loop_.Post([this] {
    stopping_ = true;
    for (const auto& [id, exchange] : exchanges_) exchange->Drain();
  });
  // The pause after the last call lets its response leave.
  for (bool busy = true; busy && EventLoop::Now() < deadline; absl::SleepFor(absl::Milliseconds(20))) {
    busy = ledger_->budget.held()[static_cast<size_t>(Held::kCalls)] > 0;
  }
  loop_.Post([this] { exchanges_.clear(); });
  server_->Stop();
}

std::optional<HttpAnswer> JsonGateway::Screen(const HttpRequest& request) const {
  // Browsers send it with every POST, so this also defeats DNS rebinding.
  if (request.headers.contains("origin")) {
    return GatewayFailure(absl::PermissionDeniedError("web pages may not use etcd's API; send no Origin header"));
  }
  const GatewayRoute* route = FindGatewayRoute(request.path);
  if (route == nullptr && CanonicalGatewayPath(request.path).starts_with("/v3/")) {
    return GatewayFailure(
        absl::UnimplementedError("Troupe does not serve this path; see `troupe members` and `troupe verify`"));
  }
  if (route == nullptr) {
    return GatewayFailure(absl::NotFoundError("this port serves only /v3/, /version, /health, /livez and /readyz"));
  }
  if (route->uses_get() ? !request.Reads() : request.method != "POST") {
    return MethodNotAllowed(route->uses_get() ? "GET, HEAD" : "POST", "Method Not Allowed");
  }
  absl::Status status = stopping_ && route->rpc != nullptr ? kNoLeader() : CheckBodyLength(*route, request);
  if (status.ok() && route->rpc != nullptr)
    status = methods_.admit(route->rpc, request.peer, GatewayCredential(request));
  if (status.ok()) return std::nullopt;
  return Refuse(*route, status);
}

HttpAnswer JsonGateway::Refuse(const GatewayRoute& route, const absl::Status& status) const {
  if (route.rpc != nullptr) stats_.Count(route.rpc, status.code(), absl::ZeroDuration());
  return route.Failure(status);
}

std::optional<HttpAnswer> JsonGateway::Start(const HttpRequest& request, const HttpServer::Respond& respond) {
  // The server screens only requests with a body.
  if (std::optional<HttpAnswer> refusal = Screen(request)) return refusal;
  const GatewayRoute& route = *FindGatewayRoute(request.path);
  if (route.kind == GatewayRoute::Kind::kVersion) return GatewayVersion();
  if (route.kind == GatewayRoute::Kind::kProbe) {
    probes_.Serve(request, respond);
    return std::nullopt;
  }
  const uint64_t id = ++last_id_;
  auto caller = std::make_shared<WebSocketCaller>(ledger_, request.peer, GatewayCredential(request),
                                                  [this, id] { loop_.Post([this, id] { Advance(id); }); });
  auto exchange = std::make_unique<GatewayExchange>(route, std::move(caller), respond, stats_);
  const absl::Status started = exchange->Start(methods_.by_path.at(route.rpc), request);
  if (!started.ok()) return Refuse(route, started);
  exchanges_[id] = std::move(exchange);
  return std::nullopt;
}

void JsonGateway::Advance(uint64_t id) {
  const auto found = exchanges_.find(id);
  if (found != exchanges_.end() && !found->second->Advance()) exchanges_.erase(found);
}

void JsonGateway::Sweep() {
  std::erase_if(exchanges_, [](const auto& entry) { return !entry.second->Advance(); });
  loop_.PostAfter(absl::Seconds(1), [this] { Sweep(); });
}

}  // namespace troupe::etcd
