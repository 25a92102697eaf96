#include "server/etcd/etcd_server.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/transport/node_port.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "proto/rpc_status.h"
#include "server/etcd/gateway.h"
#include "server/etcd/members.h"
#include "server/etcd/method_guard.h"
#include "server/etcd/probes.h"
#include "server/etcd/recipe.h"
#include "server/grpc/health_service.h"
#include "server/node/node.h"
#include "server/rpc/client_methods.h"
#include "server/rpc/method_stats.h"

namespace troupe::etcd {
namespace {

constexpr Duration kTickInterval = absl::Milliseconds(500);
// Time for clients to hang up after their last replies.
constexpr Duration kHangUpTime = absl::Milliseconds(200);
// Time for the interrupted calls of Lock and Campaign to delete their keys.
constexpr Duration kWithdrawalTime = absl::Seconds(1);
constexpr Duration kOverloadReportTime = absl::Seconds(10);

// The errors of RpcServer itself, as etcd's clients know them.
absl::Status TranslateServerError(const absl::Status& error) {
  if (IsEtcdError(error)) return error;
  if (absl::IsResourceExhausted(error) && RetryHintOf(error).has_value()) return kTooManyRequests();
  // The stop has interrupted the call. After CANCELLED, a client would not resume its watches.
  return absl::IsCancelled(error) ? kTimedOut() : error;
}

// As in etcd, the name in a certificate is no login over JSON. A proxy that holds a certificate would lend its rights
// to every request that it passes on. So a request must also be admitted without that name.
absl::Status AdmitJsonWithoutName(const EtcdGuard& guard, const std::string& path, const RemotePeer& peer,
                                  const std::string& authorization) {
  RemotePeer nameless = peer;
  if (nameless.certificate.has_value()) nameless.certificate->common_name.clear();
  absl::Status status = guard.Admit(path, nameless, authorization);
  if (absl::IsPermissionDenied(status) && authorization.empty()) {
    return absl::InvalidArgumentError("a certificate is no login over JSON; log in with a password, or use gRPC");
  }
  return status.ok() ? guard.Admit(path, peer, authorization) : status;
}

}  // namespace

class EtcdServer::Impl {
 public:
  explicit Impl(EtcdServerOptions options) : options_(std::move(options)) {
    options_.limits.message_bytes = kMaxEtcdRequestBytes;
    for (const auto& [path, method] : EtcdMethods())
      stats_.Add(path, /*timed=*/method.options.kind == RpcMethod::Kind::kUnary);
    while (loops_.size() < options_.loops) loops_.push_back(std::make_shared<EventLoop>("etcd_loop"));
  }
  ~Impl() {
    if (!stopped_) (void)Shutdown(absl::ZeroDuration());
  }

  absl::Status Listen(const std::string& host_port);
  const std::string& address() const { return port_.address(); }
  const MethodStats& stats() const { return stats_; }
  size_t PercentOfCallsUsed() const { return std::max(rpc_->PercentOfCallsUsed(), gateway_->percent_used()); }
  absl::Status Serve(const ApiBackend& api, const std::string& advertised);
  void AnnounceStop();
  bool Shutdown(Duration timeout);

 private:
  void Take(AcceptedConnection connection);
  // Follows the node's health, its contact with the cluster, and its users.
  void Tick(const ApiBackend& api);
  void ReportOverload(TroupeNode& node);
  bool DrainClients(Duration timeout);

  EtcdServerOptions options_;
  // The first has the port.
  std::vector<std::shared_ptr<EventLoop>> loops_ = {std::make_shared<EventLoop>("etcd_loop")};
  NodePort port_{loops_.front(), options_.tls, NodePort::ClientProtocols::kGrpcAndHttp1};
  HealthService health_{std::set<std::string>{""}};
  MethodStats stats_;
  std::optional<RecipeRunner> recipes_{loops_.front()};  // until Shutdown
  std::atomic<bool> stop_announced_ = false;
  bool stopped_ = false;

  // Serve sets these, and `serving_` last.
  std::optional<EtcdGuard> guard_;
  std::shared_ptr<EtcdProbes> probes_;
  ClientMethods methods_;
  std::optional<RpcServer> rpc_;
  std::optional<JsonGateway> gateway_;
  std::atomic<bool> serving_ = false;

  // After Serve, only the port's thread touches these.
  size_t next_loop_ = 0;
  uint64_t reconnect_round_ = 0;
  uint64_t reported_refusals_ = 0;
};

absl::Status EtcdServer::Impl::Listen(const std::string& host_port) {
  if (absl::Status taken = port_.Listen(host_port); !taken.ok()) return taken;
  port_.AcceptConnections([](const AcceptedConnection& peer, Lane) { close(peer.fd); },
                          [this](AcceptedConnection client) { Take(std::move(client)); });
  return absl::OkStatus();
}

void EtcdServer::Impl::Take(AcceptedConnection connection) {
  if (!serving_) {
    close(connection.fd);
  } else if (connection.IsHttp2()) {
    const std::shared_ptr<EventLoop>& loop = loops_[next_loop_++ % loops_.size()];
    loop->Post(
        [this, &loop, connection = std::move(connection)]() mutable { rpc_->Serve(std::move(connection), loop); });
  } else {
    gateway_->Serve(std::move(connection));
  }
}

absl::Status EtcdServer::Impl::Serve(const ApiBackend& api, const std::string& advertised) {
  if (absl::Status announced = AnnounceEtcdMember(api.node, advertised); !announced.ok()) return announced;
  methods_.by_path = guard_.emplace(api, *recipes_, options_.trust, options_.hashing_threads).Bind();
  methods_.admit = std::bind_front(&EtcdGuard::Admit, &*guard_);
  health_.AddTo(methods_.by_path);
  rpc_.emplace(options_.limits, methods_.by_path);
  rpc_->SetAdmission(methods_.admit);
  rpc_->SetErrorTranslation(TranslateServerError);
  rpc_->SetStats(stats_);
  // Go's client 3.4 sends a URL, and 3.5.0 sends "#initially=[host:port]".
  rpc_->AcceptAnyAuthority();
  probes_ = std::make_shared<EtcdProbes>(api.node, *guard_);
  // The gRPC server has its own copy, so this changes only the gateway.
  if (options_.trust.client_cert_auth) methods_.admit = std::bind_front(AdmitJsonWithoutName, std::cref(*guard_));
  gateway_.emplace(methods_, *probes_, stats_, options_.http_buffer_bytes);
  Tick(api);
  serving_ = true;
  return absl::OkStatus();
}

void EtcdServer::Impl::Tick(const ApiBackend& api) {
  const ReconnectRounds& rounds = api.reconnect_rounds;
  const bool serves = api.node.health().store_serves() && !api.node.quarantine().active();
  const bool ready = serves && guard_->KnowsCallers() && !rounds.cut_off() && !stop_announced_;
  health_.SetServing("", ready);
  probes_->SetNodeReady(ready);
  rpc_->SetCutOff(rounds.cut_off());
  if (rounds.DueSince(reconnect_round_)) {
    reconnect_round_ = rounds.current();
    // First, so that no client resumes a stream on its old connection.
    rpc_->AskToReconnect();
    guard_->EvictStreams();
  }
  guard_->RecheckStreams();
  ReportOverload(api.node);
  loops_.front()->PostAfter(kTickInterval, [this, &api] { Tick(api); });
}

void EtcdServer::Impl::ReportOverload(TroupeNode& node) {
  const NodePort::Refused connections = port_.refused();
  const uint64_t refusals = rpc_->refused_as_too_much() + connections.for_descriptors + connections.for_silence;
  if (std::exchange(reported_refusals_, refusals) == refusals) return;
  Problem problem{.summary = absl::StrCat("node ", node.identity().name, " refuses calls or connections of etcd's API"),
                  .remedy = "find the client that opens so many at once, or raise --memory and the limit of open files",
                  .own = true};
  problem.details = absl::StrCat(refusals, " so far");
  node.health().Report(node.system().executor().Now(), "etcd calls", std::move(problem), kOverloadReportTime);
}

void EtcdServer::Impl::AnnounceStop() {
  stop_announced_ = true;
  health_.SetNoneServing();
  if (serving_) probes_->SetNodeReady(false);
}

bool EtcdServer::Impl::Shutdown(Duration timeout) {
  stopped_ = true;
  port_.Close();
  const bool finished = !serving_ || DrainClients(timeout);
  for (const std::shared_ptr<EventLoop>& loop : loops_) loop->Stop();
  recipes_.reset();
  return finished;
}

bool EtcdServer::Impl::DrainClients(Duration timeout) {
  const Instant deadline = EventLoop::Now() + timeout;
  health_.EndWatches();
  guard_->StopLogins();
  rpc_->Drain(std::max(timeout - kHangUpTime, timeout / 2));
  rpc_->StartRefusing();
  gateway_->Stop(deadline);
  const bool finished = rpc_->AwaitNone(std::max(deadline - EventLoop::Now(), absl::ZeroDuration()));
  rpc_->Close(finished ? kHangUpTime : absl::ZeroDuration());
  recipes_->AwaitNone(std::min(kWithdrawalTime, deadline - EventLoop::Now()));
  return finished;
}

EtcdServer::EtcdServer(EtcdServerOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}
EtcdServer::~EtcdServer() = default;

absl::Status EtcdServer::Listen(const std::string& host_port) { return impl_->Listen(host_port); }
const std::string& EtcdServer::address() const { return impl_->address(); }
const MethodStats& EtcdServer::stats() const { return impl_->stats(); }

size_t EtcdServer::PercentOfCallsUsed() const { return impl_->PercentOfCallsUsed(); }
absl::Status EtcdServer::Serve(const ApiBackend& api, const std::string& advertised) {
  return impl_->Serve(api, advertised);
}
void EtcdServer::AnnounceStop() { impl_->AnnounceStop(); }
bool EtcdServer::Shutdown(Duration timeout) { return impl_->Shutdown(timeout); }

}  // namespace troupe::etcd
