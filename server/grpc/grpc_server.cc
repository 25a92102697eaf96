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
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/transport/event_loop.h"
#include "durable/actors/delivery_pause.h"
#include "durable/actors/owner/virtual_router.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_session.h"
#include "server/access/grpc_guard.h"
#include "server/access/who_am_i.h"
#include "server/grpc/cut_off_guard.h"
#include "server/grpc/health_service.h"
#include "server/grpc/join_guard.h"
#include "server/grpc/listen_failure.h"
#include "server/grpc/reflection_service.h"
#include "server/grpc/session_stream.h"
#include "server/grpc/traced_methods.h"
#include "server/grpc/unary_method.h"
#include "server/rpc/rpc_server.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {
namespace {

// Time for callers to hear that the server goes, before it cuts them off.
constexpr absl::Duration kGoodbye = absl::Milliseconds(200);

constexpr char kStoreService[] = "troupe.kv.v1.KvService";
constexpr char kBackupService[] = "troupe.kv.v1.BackupService";
constexpr char kWatchService[] = "troupe.kv.v1.WatchService";
constexpr char kLeaseService[] = "troupe.kv.v1.LeaseService";
constexpr char kLockService[] = "troupe.kv.v1.LockService";
constexpr char kDurableTopicService[] = "troupe.messaging.v1.DurableTopicService";
constexpr char kStatePoolService[] = "troupe.messaging.v1.StatePoolService";
constexpr char kVirtualActorService[] = "troupe.actor.v1.VirtualActorService";
constexpr char kPlacementService[] = "troupe.cluster.v1.PlacementService";
constexpr char kAuthService[] = "troupe.auth.v1.AuthService";
constexpr char kPubSubService[] = "troupe.messaging.v1.PubSubService";
constexpr char kWorkerPoolService[] = "troupe.messaging.v1.WorkerPoolService";
constexpr char kTraceService[] = "troupe.tracing.v1.TraceService";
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

void Scan(KvService& service, const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  kv::v1::ScanRequest request;
  if (ParseOrFinish(*call, bytes, request)) service.Scan(request, call->timeout(), StreamingTo<ScanCaller>(call));
}

// A method of a service whose function has the same name. The last arguments are fields of RpcMethod.
#define TROUPE_METHOD(package, service, method, logic, ...)                 \
  {                                                                         \
    "/troupe." #package ".v1." #service "/" #method,                        \
        Unary<package::v1::method##Request, package::v1::method##Response>( \
            [&node](const auto& request, Duration timeout, auto done) {     \
              node.logic().method(request, timeout, std::move(done));       \
            },                                                              \
            RpcMethod{__VA_ARGS__})                                         \
  }

template <typename Request, typename Response>
std::pair<const std::string, RpcMethod> PlacementMethod(TroupeNode& node, const char* name,
                                                        void (PlacementService::*method)(const Request&, Duration,
                                                                                         Done<Response>)) {
  const auto handle = [&node, method](const Request& request, Duration timeout, Done<Response> done) {
    (node.placement_service().*method)(request, timeout, std::move(done));
  };
  return {absl::StrCat("/", kPlacementService, "/", name), Unary<Request, Response>(handle, {.for_operators = true})};
}

template <typename Request, typename Response>
std::pair<const std::string, RpcMethod> DeliveryMethod(TroupeNode& node, const char* name,
                                                       void (durable::DeliveryPause::*method)(const Request&, Duration,
                                                                                              Done<Response>)) {
  const auto handle = [&node, method](const Request& request, Duration timeout, Done<Response> done) {
    durable::DeliveryPause pause(node.kv().router(), node.virtual_actors().router());
    (pause.*method)(request, timeout, std::move(done));
  };
  return {absl::StrCat("/", kBackupService, "/", name), Unary<Request, Response>(handle, {.for_operators = true})};
}

std::map<std::string, RpcMethod> MethodsOf(TroupeNode& node, const std::shared_ptr<SessionBudget>& sessions,
                                           const ReconnectRounds& rounds) {
  return {
      TROUPE_METHOD(kv, KvService, Get, kv, .atomic = true, .answers_may_be_large = true),
      TROUPE_METHOD(kv, KvService, Set, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, Delete, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, List, kv, .atomic = true, .answers_may_be_large = true),
      TROUPE_METHOD(kv, KvService, Increment, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, BatchGet, kv, .atomic = true, .answers_may_be_large = true),
      TROUPE_METHOD(kv, KvService, BatchWrite, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, SetTtl, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, Txn, kv, .atomic = true,
                    .reply_dropped = absl::UnknownError("the transaction ran, but this connection has too many unread "
                                                        "replies; retry with the same request_id for its result")),
      TROUPE_METHOD(kv, KvService, DeleteRange, kv, .atomic = true),
      TROUPE_METHOD(kv, KvService, GetLimits, kv),
      TROUPE_METHOD(kv, BackupService, VerifyShard, backup),
      TROUPE_METHOD(kv, BackupService, VerifyFiles, backup),
      TROUPE_METHOD(kv, BackupService, HoldShard, backup),
      TROUPE_METHOD(kv, BackupService, OpenSnapshot, backup),
      TROUPE_METHOD(kv, BackupService, ReadBucket, backup, .answers_may_be_large = true),
      TROUPE_METHOD(kv, BackupService, ReadShard, backup, .answers_may_be_large = true),
      TROUPE_METHOD(kv, BackupService, HashShard, backup),
      TROUPE_METHOD(kv, BackupService, RestoreKeys, backup),
      TROUPE_METHOD(kv, BackupService, ReadSystemRows, backup, .answers_may_be_large = true),
      TROUPE_METHOD(kv, BackupService, RestoreSystemRows, backup),
      TROUPE_METHOD(kv, BackupService, RaiseRevisions, backup),
      DeliveryMethod(node, "PauseDelivery", &durable::DeliveryPause::PauseDelivery),
      DeliveryMethod(node, "ResumeDelivery", &durable::DeliveryPause::ResumeDelivery),
      TROUPE_METHOD(kv, BackupService, RestoreActorRows, backup),
      TROUPE_METHOD(kv, BackupService, TrackActorRestore, backup),
      {"/troupe.kv.v1.KvService/Scan",
       {.kind = RpcMethod::Kind::kWatch,
        .handle = [&node](const auto& call, const std::string& request) { Scan(node.kv(), call, request); },
        .allows_slow_readers = true}},
      {"/troupe.kv.v1.KvService/Session",
       {.kind = RpcMethod::Kind::kStream,
        .open = [&node, sessions, &rounds](const std::shared_ptr<RpcCall>& call) -> std::unique_ptr<RpcStream> {
          return std::make_unique<SessionStream>(node.kv(), sessions, rounds, call);
        }}},
      TROUPE_METHOD(cluster, ClusterService, GetStatus, cluster_service, .for_operators = true),
      TROUPE_METHOD(cluster, ClusterService, ListMembers, cluster_service, .for_operators = true),
      TROUPE_METHOD(cluster, ClusterService, GetShardMap, cluster_service, .for_operators = true),
      TROUPE_METHOD(cluster, ClusterService, ForgetMember, cluster_service, .for_operators = true),
      TROUPE_METHOD(cluster, ClusterService, DescribeNodes, cluster_service, .for_operators = true),
      TROUPE_METHOD(cluster, ClusterService, ListEvents, cluster_service, .for_operators = true),
      PlacementMethod(node, "GetPlacement", &PlacementService::GetPlacement),
      PlacementMethod(node, "DrainNode", &PlacementService::DrainNode),
      PlacementMethod(node, "DecommissionNode", &PlacementService::DecommissionNode),
      PlacementMethod(node, "ConfigurePlacement", &PlacementService::ConfigurePlacement),
      PlacementMethod(node, "GetUpgrade", &PlacementService::GetUpgrade),
      PlacementMethod(node, "FinalizeUpgrade", &PlacementService::FinalizeUpgrade),
      TROUPE_METHOD(actor, ActorService, ListActors, actor_service, .for_operators = true),
      {"/troupe.internal.v1.PeerService/Identify", Unary<internal::v1::IdentifyRequest, internal::v1::IdentifyResponse>(
                                                       [&node](const auto&, Duration, auto done) {
                                                         internal::v1::IdentifyResponse response;
                                                         response.set_cluster_id(node.identity().cluster_id);
                                                         response.set_node_name(node.identity().name);
                                                         response.set_node_id(node.identity().id);
                                                         response.set_generation(node.identity().generation);
                                                         response.set_pid(static_cast<uint32_t>(getpid()));
                                                         done(std::move(response));
                                                       },
                                                       RpcMethod{.for_operators = true})}};
}

#undef TROUPE_METHOD

}  // namespace

class GrpcServer::Impl {
 public:
  explicit Impl(GrpcServerOptions options) : options_(options), guard_(options.access) {}
  ~Impl();
  absl::Status Listen(const std::string& host_port, TcpTransport& transport,
                      std::map<std::string, RpcMethod> peer_methods);
  void ReleaseConnections();
  void AddMethods(std::map<std::string, RpcMethod> methods);
  void RejectWhileJoining(TroupeNode& node, const absl::Status& reason);
  void RejectBeforeStart(const absl::Status& reason);
  void Serve(TroupeNode& node);
  void AnnounceStop() { health_.SetNoneServing(); }
  bool Shutdown(absl::Duration timeout, const std::function<void()>& after_calls,
                const std::function<bool(Instant)>& drain_others);
  const ClientMethods& client_methods() const { return client_methods_; }
  const std::string& address() const { return transport_->port(); }

 private:
  // Starts to serve client methods, unless that has been done.
  void Start(TroupeNode& node);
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
  HealthService health_{{"", kStoreService, kBackupService, kWatchService, kLeaseService, kLockService,
                         kDurableTopicService, kStatePoolService, kVirtualActorService,
                         "troupe.cluster.v1.ClusterService", kPlacementService, "troupe.actor.v1.ActorService",
                         "troupe.actor.v1.HostService", kAuthService, kPubSubService, kWorkerPoolService, kTraceService,
                         kMajority}};
  std::map<std::string, RpcMethod> added_methods_;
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
    for (unsigned i = 0; i < options_.loops; ++i) loops_.push_back(std::make_shared<EventLoop>());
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

void GrpcServer::Impl::AddMethods(std::map<std::string, RpcMethod> methods) {
  CHECK(!started_) << "AddMethods comes before RejectWhileJoining and Serve";
  added_methods_.merge(methods);
  CHECK(methods.empty()) << methods.begin()->first << " was added twice";
}

void GrpcServer::Impl::Start(TroupeNode& node) {
  if (started_) return;
  AddMethods(MethodsOf(node, std::make_shared<SessionBudget>(options_.sessions), *client_methods_.reconnect_rounds));
  AddMethods(WhoAmIMethod(options_.access));
  started_ = true;
  std::map<std::string, RpcMethod> methods = std::move(added_methods_);
  health_.AddTo(methods);
  AddReflection(methods);
  // Inside the access check, so that a caller who is denied cannot evict the spans of others.
  TraceMethods(node.kv().router().tracer(), methods);
  cut_off_guard_.Wrap(methods);
  guard_.Wrap(methods);
  for (auto& [name, method] : methods) {
    if (name.starts_with("/troupe.") && !name.starts_with("/troupe.internal.")) join_guard_.Wrap(name, method);
  }
  client_methods_.by_path = methods;
  server_->Open(std::move(methods));
}

void GrpcServer::Impl::RejectWhileJoining(TroupeNode& node, const absl::Status& reason) {
  join_guard_.SetRejection(reason);
  Start(node);
}

void GrpcServer::Impl::RejectBeforeStart(const absl::Status& reason) {
  if (start_guard_.has_value()) return start_guard_->SetRejection(reason);
  start_guard_.emplace().SetRejection(reason);
  std::map<std::string, RpcMethod> methods;
  for (const char* name : {"", "/troupe.kv.v1.KvService/Session"}) {
    start_guard_->Wrap(name, methods[name] = {.kind = RpcMethod::Kind::kStream});
  }
  health_.AddTo(methods);
  server_->ServeUntilOpen(std::move(methods));
}

void GrpcServer::Impl::Serve(TroupeNode& node) {
  join_guard_.SetRejection(absl::OkStatus());
  UpdateHealth(node);
  Start(node);
  stats_ = &node.kv().stats();
  transport_->port_loop()->Post([this, &node] {
    node_ = &node;
    looking_ = std::make_shared<Impl*>(this);
    Look();
  });
}

void GrpcServer::Impl::UpdateHealth(TroupeNode& node) {
  for (const char* service :
       {"", "troupe.cluster.v1.ClusterService", kPlacementService, "troupe.actor.v1.ActorService",
        "troupe.actor.v1.HostService", kAuthService, kPubSubService, kWorkerPoolService, kTraceService}) {
    health_.SetServing(service, !node.health().workers().hung());
  }
  for (const char* service : {kStoreService, kBackupService, kWatchService, kLeaseService, kLockService,
                              kDurableTopicService, kStatePoolService, kVirtualActorService}) {
    health_.SetServing(service, node.health().store_serves());
  }
  // For clients that choose among nodes. A node in a minority may still serve some shards, and so stays ready.
  health_.SetServing(kMajority, node.health().store_serves() && node.quorum_contact() == QuorumContact::kAtLeastHalf);
}

void GrpcServer::Impl::Look() {
  guard_.RecheckStreams();
  cut_off_guard_.Update(node_->health().workers().hung() ? QuorumContact::kNone : node_->quorum_contact());
  const bool cut_off = client_methods_.reconnect_rounds->cut_off();
  server_->SetCutOff(cut_off);
  node_->virtual_actors().router().SetCutOff(cut_off);
  options_.access.audit().Flush();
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
void GrpcServer::AddMethods(std::map<std::string, RpcMethod> methods) { impl_->AddMethods(std::move(methods)); }
void GrpcServer::RejectWhileJoining(TroupeNode& node, const absl::Status& reason) {
  impl_->RejectWhileJoining(node, reason);
}
void GrpcServer::RejectBeforeStart(const absl::Status& reason) { impl_->RejectBeforeStart(reason); }
void GrpcServer::Serve(TroupeNode& node) { impl_->Serve(node); }
void GrpcServer::AnnounceStop() { impl_->AnnounceStop(); }
const ClientMethods& GrpcServer::client_methods() const { return impl_->client_methods(); }
bool GrpcServer::Shutdown(absl::Duration timeout, const std::function<void()>& after_calls,
                          const std::function<bool(Instant)>& drain_others) {
  return impl_->Shutdown(timeout, after_calls, drain_others);
}

}  // namespace troupe
