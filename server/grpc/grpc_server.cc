#include "server/grpc/grpc_server.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/transport/event_loop.h"
#include "durable/actors/owner/virtual_router.h"
#include "durable/actors/virtual_runtime.h"
#include "server/grpc/cut_off_guard.h"
#include "server/grpc/grpc_guard.h"
#include "server/grpc/health_service.h"
#include "server/grpc/join_guard.h"
#include "server/grpc/listen_failure.h"
#include "server/grpc/reflection_service.h"
#include "server/grpc/traced_methods.h"
#include "server/rpc/rpc_server.h"

namespace troupe {
namespace {

// Time for callers to hear that the server goes, before it cuts them off.
constexpr absl::Duration kGoodbye = absl::Milliseconds(200);

constexpr char kMajority[] = "troupe.majority";
constexpr Duration kLook = CutOffGuard::kInterval;
// What was refused is a problem until nothing was refused for so long.
constexpr Duration kRefusalLasts = absl::Seconds(10);

void RunAndWait(EventLoop& loop, const std::function<void()>& task) {
  std::promise<void> done;
  const std::future<void> finished = done.get_future();
  loop.Post([&task, done = std::move(done)]() mutable {
    task();
    done.set_value();
  });
  finished.wait();
}

std::set<std::string> HealthCheckedNames() {
  std::set<std::string> names = {"", kMajority};
  for (const ApiService& service : ApiServices()) {
    if (service.health != ServiceHealth::kUnlisted) names.insert(service.name);
  }
  return names;
}

}  // namespace

class GrpcServer::Impl {
 public:
  explicit Impl(GrpcServerOptions options) : options_(options), guard_(options.access) {}
  ~Impl();
  absl::Status Listen(const std::string& host_port, TcpTransport& transport,
                      std::map<std::string, RpcMethod> peer_methods);
  void ReleaseConnections();
  void RejectWhileJoining(const ApiBackend& api, const absl::Status& reason);
  void RejectBeforeStart(const absl::Status& reason);
  void Serve(const ApiBackend& api);
  void AnnounceStop() { health_.SetNoneServing(); }
  bool Shutdown(absl::Duration timeout, const std::function<void()>& after_calls,
                const std::function<bool(Instant)>& drain_others);
  const ClientMethods& client_methods() const { return client_methods_; }
  const RpcServer& server() const { return *server_; }
  const std::string& address() const { return transport_->port(); }

 private:
  // Starts to serve client methods, unless that has been done.
  void Start(const ApiBackend& api);
  void Take(AcceptedConnection connection);
  void StopLooking();
  void UpdateHealth(TroupeNode& node);
  // Tells gRPC's health protocol what the node's health is, and the node's health what was refused here. Also ends the
  // streams whose access was revoked, and those that belong on another node while this one is cut off.
  void Look();
  void ReportIfMore(uint64_t count, uint64_t& before, const std::string& subject, Problem problem);

  const GrpcServerOptions options_;
  GrpcGuard guard_;
  std::atomic<RequestStats*> stats_ = nullptr;  // null unless the node serves
  TcpTransport* transport_ = nullptr;
  HealthService health_{HealthCheckedNames()};
  ClientMethods client_methods_;
  bool started_ = false;
  CutOffGuard cut_off_guard_{*client_methods_.reconnect_rounds, [this] { server_->AskToReconnect(); }};
  JoinGuard join_guard_;
  std::optional<JoinGuard> start_guard_;  // never lets a call through
  std::unique_ptr<RpcServer> server_;
  // Where there are processors enough, callers have threads of their own, and take turns with them.
  std::vector<std::shared_ptr<EventLoop>> loops_;

  // Only the thread of the port touches these.
  bool holding_ = false;
  std::vector<AcceptedConnection> held_;
  size_t next_loop_ = 0;
  TroupeNode* node_ = nullptr;  // null unless it serves
  // Null when Look must not run any more. The timer, which may outlive this object, holds a weak pointer.
  std::shared_ptr<Impl*> looking_;
  uint64_t calls_refused_ = 0;
  NodePort::Refused connections_refused_;
};

absl::Status GrpcServer::Impl::Listen(const std::string& host_port, TcpTransport& transport,
                                      std::map<std::string, RpcMethod> peer_methods) {
  if (absl::Status available = CheckCanListen(host_port); !available.ok()) return available;
  if (absl::Status taken = transport.Listen(host_port); !taken.ok()) return taken;
  transport_ = &transport;
  if (options_.loops <= 1) {
    loops_.push_back(transport.port_loop());
  } else {
    for (unsigned i = 0; i < options_.loops; ++i) loops_.push_back(std::make_shared<EventLoop>("client_loop"));
  }
  guard_.Wrap(peer_methods);
  server_ = std::make_unique<RpcServer>(options_.limits, std::move(peer_methods), RpcServer::Methods::kMoreToCome);
  client_methods_.admit = std::bind_front(&GrpcGuard::Admit, &guard_);
  client_methods_.report_refusal = [this](const std::string& path, absl::StatusCode code) {
    if (RequestStats* stats = stats_) stats->CountRejected(path, code);
  };
  server_->SetAdmission(client_methods_.admit);
  server_->SetRefusalObserver(client_methods_.report_refusal);
  holding_ = options_.hold_connections;
  transport.AcceptClients([this](AcceptedConnection connection) { Take(std::move(connection)); });
  return absl::OkStatus();
}

void GrpcServer::Impl::Take(AcceptedConnection connection) {
  if (holding_) {
    held_.push_back(std::move(connection));
    return;
  }
  const std::shared_ptr<EventLoop>& loop = loops_[next_loop_++ % loops_.size()];
  loop->Post(
      [this, loop, connection = std::move(connection)]() mutable { server_->Serve(std::move(connection), loop); });
}

void GrpcServer::Impl::ReleaseConnections() {
  RunAndWait(*transport_->port_loop(), [this] {
    holding_ = false;
    for (AcceptedConnection& connection : std::exchange(held_, {})) Take(std::move(connection));
  });
}

void GrpcServer::Impl::Start(const ApiBackend& api) {
  if (started_) return;
  started_ = true;
  std::map<std::string, RpcMethod> methods = BindApi(api);
  health_.AddTo(methods);
  AddReflection(methods);
  // Inside the access check, so that a caller who is denied cannot evict the spans of others.
  TraceMethods(api.node.kv().router().tracer(), methods);
  cut_off_guard_.Wrap(methods);
  guard_.Wrap(methods);
  join_guard_.Follow(api.node.quarantine());
  for (auto& [name, method] : methods) {
    if (name.starts_with("/troupe.") && !name.starts_with("/troupe.internal.")) join_guard_.Wrap(method);
  }
  client_methods_.by_path = methods;
  server_->Open(std::move(methods));
}

void GrpcServer::Impl::RejectWhileJoining(const ApiBackend& api, const absl::Status& reason) {
  join_guard_.SetRejection(reason);
  Start(api);
}

void GrpcServer::Impl::RejectBeforeStart(const absl::Status& reason) {
  if (start_guard_.has_value()) return start_guard_->SetRejection(reason);
  start_guard_.emplace().SetRejection(reason);
  std::map<std::string, RpcMethod> methods;
  start_guard_->Wrap(methods[""] = {.kind = RpcMethod::Kind::kStream});
  for (const auto& [path, row] : ApiMethods()) {
    if (row->options.cut_off != WhenCutOff::kSession) continue;
    start_guard_->Wrap(methods[path] = {.kind = RpcMethod::Kind::kStream, .cut_off = WhenCutOff::kSession});
  }
  health_.AddTo(methods);
  server_->ServeUntilOpen(std::move(methods));
}

void GrpcServer::Impl::Serve(const ApiBackend& api) {
  TroupeNode& node = api.node;
  server_->SetIdentity(
      node.identity().cluster_id, node.identity().name, [&node] { return node.quarantine().active(); },
      [&node] { return node.kv().router().routes().origin(); });
  client_methods_.cluster = [this] { return server_->cluster(); };
  join_guard_.SetRejection(absl::OkStatus());
  options_.access.expiring_credentials().ReportTo(node.health());
  UpdateHealth(node);
  Start(api);
  stats_ = &node.kv().stats();
  transport_->port_loop()->Post([this, &node] {
    node_ = &node;
    looking_ = std::make_shared<Impl*>(this);
    Look();
  });
}

void GrpcServer::Impl::UpdateHealth(TroupeNode& node) {
  const bool node_serves = !node.health().workers().hung() && !node.quarantine().active();
  const bool store_serves = node_serves && node.health().store_serves();
  health_.SetServing("", node_serves);
  for (const ApiService& service : ApiServices()) {
    if (service.health == ServiceHealth::kWithNode) health_.SetServing(service.name, node_serves);
    if (service.health == ServiceHealth::kWithStore) health_.SetServing(service.name, store_serves);
  }
  // For clients that choose among nodes. A node in a minority may still serve some shards, and so stays ready.
  health_.SetServing(kMajority, store_serves && node.quorum_contact() == QuorumContact::kAtLeastHalf);
}

void GrpcServer::Impl::Look() {
  guard_.RecheckStreams();
  if (node_->quarantine().active()) join_guard_.EndWaitingCalls();
  cut_off_guard_.Update(node_->health().workers().hung() ? QuorumContact::kNone : node_->quorum_contact());
  const bool cut_off = client_methods_.reconnect_rounds->cut_off();
  server_->SetCutOff(cut_off);
  node_->virtual_actors().router().SetCutOff(cut_off);
  options_.access.audit().Flush();
  options_.access.expiring_credentials().Prune(absl::Now());
  UpdateHealth(*node_);
  const std::string name = node_->identity().name;
  ReportIfMore(server_->refused_as_too_much(), calls_refused_, "calls",
               {.summary = absl::StrCat("node ", name, " refuses calls: their callers have too much data in flight"),
                .remedy = "find the client that sends so much at once, or that does not take its answers",
                .own = true});
  const NodePort::Refused refused = transport_->refused();
  ReportIfMore(
      refused.for_descriptors, connections_refused_.for_descriptors, "connections",
      {.summary = absl::StrCat("node ", name, " refuses connections: nearly all of its file descriptors are in use"),
       .remedy = "raise the limit (ulimit -n), or find who connects so often",
       .own = true});
  ReportIfMore(
      refused.for_silence, connections_refused_.for_silence, "silent connections",
      {.summary = absl::StrCat("node ", name, " refuses connections: too many are silent, so it closes the oldest"),
       .remedy = "find who connects and is silent",
       .own = true});
  transport_->port_loop()->PostAfter(kLook, [weak = std::weak_ptr(looking_)] {
    if (const auto self = weak.lock()) (*self)->Look();
  });
}

void GrpcServer::Impl::ReportIfMore(uint64_t count, uint64_t& before, const std::string& subject, Problem problem) {
  if (count == before) return;
  problem.details = absl::StrCat(count, " so far");
  before = count;
  node_->health().Report(node_->system().executor().Now(), subject, std::move(problem), kRefusalLasts);
}

void GrpcServer::Impl::StopLooking() {
  RunAndWait(*transport_->port_loop(), [this] { looking_ = nullptr; });
}

bool GrpcServer::Impl::Shutdown(absl::Duration timeout, const std::function<void()>& after_calls,
                                const std::function<bool(Instant)>& drain_others) {
  const Instant deadline = EventLoop::Now() + timeout;
  AnnounceStop();
  // A client that reconnects after its GOAWAY must be refused, so that it tries its next address.
  transport_->ClosePort();
  health_.EndWatches();
  // A stream that does not end, such as a long scan, must leave time for the goodbye.
  server_->Drain(std::max(timeout - kGoodbye, timeout / 2));
  server_->StartRefusing();
  const bool others_answered = drain_others == nullptr || drain_others(deadline);
  StopLooking();  // only now, so that a revocation reaches the streams that drain
  // The logic comes back with every answer, even when the caller has gone.
  const bool all_answered = server_->AwaitNone(std::max(deadline - EventLoop::Now(), absl::ZeroDuration()));
  if (after_calls) after_calls();
  transport_->Stop();
  server_->Close(all_answered ? kGoodbye : absl::ZeroDuration());
  return all_answered && others_answered;
}

GrpcServer::Impl::~Impl() {
  if (transport_ == nullptr) return;
  StopLooking();
  transport_->ClosePort();
  for (const AcceptedConnection& connection : held_) close(connection.fd);
  server_->Close(absl::ZeroDuration());
  for (const std::shared_ptr<EventLoop>& loop : loops_) {
    // Connections that were accepted last may still be queued for the server.
    RunAndWait(*loop, [] {});
    if (loop != transport_->port_loop()) loop->Stop();
  }
}

GrpcServer::GrpcServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

GrpcServer::~GrpcServer() = default;

absl::StatusOr<std::unique_ptr<GrpcServer>> GrpcServer::Listen(const std::string& host_port, TcpTransport& transport,
                                                               GrpcServerOptions options,
                                                               std::map<std::string, RpcMethod> peer_methods) {
  auto impl = std::make_unique<Impl>(options);
  absl::Status listening = impl->Listen(host_port, transport, std::move(peer_methods));
  if (!listening.ok()) return listening;
  return std::unique_ptr<GrpcServer>(new GrpcServer(std::move(impl)));
}

const std::string& GrpcServer::address() const { return impl_->address(); }
void GrpcServer::ReleaseConnections() { impl_->ReleaseConnections(); }
void GrpcServer::RejectWhileJoining(const ApiBackend& api, const absl::Status& reason) {
  impl_->RejectWhileJoining(api, reason);
}
void GrpcServer::RejectBeforeStart(const absl::Status& reason) { impl_->RejectBeforeStart(reason); }
void GrpcServer::Serve(const ApiBackend& api) { impl_->Serve(api); }
void GrpcServer::AnnounceStop() { impl_->AnnounceStop(); }
const ClientMethods& GrpcServer::client_methods() const { return impl_->client_methods(); }

size_t GrpcServer::PercentOfCallsUsed() const { return impl_->server().PercentOfCallsUsed(); }
bool GrpcServer::Shutdown(absl::Duration timeout, const std::function<void()>& after_calls,
                          const std::function<bool(Instant)>& drain_others) {
  return impl_->Shutdown(timeout, after_calls, drain_others);
}

}  // namespace troupe
