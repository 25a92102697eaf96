#include "durable/actors/virtual_runtime.h"

#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/payload_codec.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/catalog_sync.h"
#include "durable/actors/hosts/type_host.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_registry.h"
#include "durable/actors/hosts/worker_session.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/owner/backlog_memory.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/owner/cluster_counts.h"
#include "durable/actors/owner/expiry_sweeper.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/tell_sender.h"
#include "durable/actors/retry_policy.h"
#include "durable/actors/turn_services.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"

namespace troupe {

template <>
struct WireFormat<durable::ConfirmHost> {
  using Proto = actor::v1::HostRequest::Open;
  static constexpr std::string_view kName = "actor.ConfirmHost";
  static Proto ToProto(const durable::ConfirmHost& confirm) {
    Proto proto;
    proto.set_client(confirm.node);
    for (const std::string& type : confirm.types) proto.add_types()->set_name(type);
    return proto;
  }
  static absl::StatusOr<durable::ConfirmHost> FromProto(const Proto& proto) {
    durable::ConfirmHost confirm{.node = proto.client()};
    for (const durable::WorkerType& type : proto.types()) confirm.types.push_back(type.name());
    return confirm;
  }
};

namespace {

constexpr int kHostsPerType = 8;
// For hosts, the endpoint and loads: as many as the node routes.
constexpr size_t kVirtualMailbox = 65536;

constexpr Duration kCanaryPeriod = absl::Seconds(1);

struct CanaryTick {};

// Shows the node's watchdog that a dispatcher's threads still run actors.
class DispatcherCanary : public Actor<DispatcherCanary> {
 public:
  DispatcherCanary(WorkerWatchdog* watchdog, std::string dispatcher)
      : watchdog_(*watchdog), dispatcher_(std::move(dispatcher)) {}

  void Started(Context& context) { Handle(CanaryTick{}, context); }
  void Handle(CanaryTick, Context& context) {
    watchdog_.OnDispatcherProgress(dispatcher_);
    context.After(kCanaryPeriod, CanaryTick{});
  }

 private:
  WorkerWatchdog& watchdog_;
  const std::string dispatcher_;
};

Task<TypeBacklog> BacklogOfType(Cluster& cluster, const durable::VirtualRouter& calls, std::string type) {
  // A node that hangs delays a feed only this long.
  constexpr Duration kCountTimeout = absl::Seconds(1);
  absl::StatusOr<durable::ClusterCounts> counts = co_await durable::CountActorsOfCluster(cluster, calls, kCountTimeout);
  if (!counts.ok()) co_return counts.status();
  if (!counts->counted) co_return absl::UnavailableError("a shard has not counted its backlog yet");
  const durable::pb::TypeCounts& of_type = counts->by_type[type];
  co_return TypeBacklog{.messages = of_type.backlog_capped() ? UINT64_MAX : of_type.backlog(),
                        .bytes = of_type.backlog_bytes(),
                        .stuck_messages = of_type.stuck_backlog(),
                        .stuck_bytes = of_type.stuck_bytes(),
                        .spare_disk_bytes = counts->spare_disk_bytes,
                        .quorum_spare_disk_bytes = counts->quorum_spare_disk_bytes};
}

class NodeTurnServices final : public TurnServices {
 public:
  NodeTurnServices(Cluster& cluster, Router& router, durable::VirtualRouter& calls, const durable::HostDirectory& hosts,
                   const TaskRunner& runner)
      : cluster_(cluster), router_(router), calls_(calls), hosts_(hosts), runner_(runner) {}

  absl::Status CheckSend(const actor::v1::Call& call) override {
    if (absl::Status valid = CheckVirtualName(call.actor()); !valid.ok()) return valid;
    const absl::StatusOr<bool> is_durable = hosts_.IsDurable(TypeOfActor(call.actor()));
    if (!is_durable.ok()) {
      // This node may have missed the type's declaration, and the turn is tried again.
      hosts_.catalog().Reload(kDefaultTimeout).Then([](const absl::Status&) {});
      return is_durable.status();
    }
    if (!*is_durable) {
      return Undelivered(
          CallError::MALFORMED,
          call.actor() + " is not durable, so it has no inbox: use a tell, which arrives at most once, or an ask");
    }
    const VirtualType* const local = hosts_.FindLocal(TypeOfActor(call.actor()));
    absl::Status accepted = local == nullptr ? absl::OkStatus() : SelectMessage(local->messages, call).status();
    return accepted.ok() ? durable::CheckQueuedPayload(call) : accepted;
  }

  absl::Status CheckTell(const actor::v1::Call& call) override {
    if (absl::Status valid = CheckVirtualName(call.actor()); !valid.ok()) return valid;
    absl::Status status = CheckEncoding(call);
    status.Update(durable::CheckQueuedPayload(call));
    return status;
  }

  absl::Status CheckEncoding(const actor::v1::Call& call) override { return hosts_.CheckEncoding(call); }

  Future<actor::v1::Reply> Ask(internal::v1::OwnerCall call, Duration timeout) override {
    return calls_.Route(std::move(call), timeout);
  }

  Future<EventPage> ReadEvents(std::string actor, uint64_t from, size_t limit) override {
    if (absl::Status valid = CheckVirtualName(actor); !valid.ok()) return ResolvedFuture<EventPage>(std::move(valid));
    const Instant deadline = router_.executor().Now() + kDefaultTimeout;
    return runner_.Start(durable::ReadEvents(router_, std::move(actor), from, limit, deadline), deadline);
  }

  Future<ActorNamePage> ListActors(std::string type, std::string token) override {
    if (absl::Status valid = ActorRegistry::CheckName(type); !valid.ok())
      return ResolvedFuture<ActorNamePage>(std::move(valid));
    const Instant deadline = router_.executor().Now() + kDefaultTimeout;
    return runner_.Start(durable::ListActors(router_, std::move(type), std::move(token), kDefaultPageEntries, deadline),
                         deadline);
  }

  uint32_t ClusterVersion() override { return hosts_.ClusterVersion(); }

  absl::Status CheckWorkflow(const std::string& type) override {
    if (hosts_.catalog().WorkflowKeepOf(type) != 0) return absl::OkStatus();
    // This node may have missed the workflow's declaration, and the feed tries again.
    hosts_.catalog().Reload(kDefaultTimeout).Then([](const absl::Status&) {});
    return absl::FailedPreconditionError(absl::StrCat("no worker has declared the workflow ", type));
  }

  absl::Status CheckPublicMethod(const std::string& type, const std::string& method) override {
    absl::Status status = durable::CheckPublicMethod(hosts_, type, method);
    // This node may have missed the type's declaration, and the feed tries again.
    if (!status.ok()) hosts_.catalog().Reload(kDefaultTimeout).Then([](const absl::Status&) {});
    return status;
  }

  Future<TypeBacklog> CountBacklog(std::string type) override {
    return runner_.Start(BacklogOfType(cluster_, calls_, std::move(type)), router_.executor().Now() + kDefaultTimeout);
  }

 private:
  Cluster& cluster_;
  Router& router_;
  durable::VirtualRouter& calls_;
  const durable::HostDirectory& hosts_;
  const TaskRunner& runner_;
};

}  // namespace

struct VirtualRuntime::Parts {
  Parts(Cluster& node, Router& store, SpareDisk spare, size_t memory_bytes, Random random)
      : cluster(node),
        router(store),
        spare_disk(std::move(spare)),
        head_memory{static_cast<int64_t>(memory_bytes / 2)},
        instance_memory{static_cast<int64_t>(memory_bytes / 2)},
        backlog_memory(static_cast<int64_t>(memory_bytes)),
        next_token(random.Split("owners").Next()),
        calls(cluster, router, hosts, owners, random) {}

  Cluster& cluster;
  Router& router;
  const SpareDisk spare_disk;
  durable::ActorMemory head_memory;
  durable::ActorMemory instance_memory;
  durable::BacklogMemory backlog_memory;
  std::atomic<uint64_t> next_token;
  durable::TypeStatsTable stats;
  durable::StatusBudget status_budget;
  const TaskRunner runner{cluster.system(), kVirtualMailbox};
  durable::HostDirectory hosts{cluster, router.routes()};
  durable::TellSender tells{calls};
  const durable::OwnerEnv owner_env{
      router,    calls, tells, hosts, runner, stats, head_memory, backlog_memory, [this] { return next_token++; },
      spare_disk};
  durable::OwnerTable owners{cluster.system(), owner_env};
  durable::VirtualRouter calls;
  NodeTurnServices services{cluster, router, calls, hosts, runner};
  durable::WorkerEnv worker_env{.node = cluster.self().name,
                                .stats = &stats,
                                .services = &services,
                                .memory = &instance_memory,
                                .tracer = &cluster.tracer(),
                                .batches = &hosts.batches(),
                                .workers = &hosts.workers()};
};

VirtualRuntime::VirtualRuntime(Cluster& cluster, Router& router, const App& app, SpareDisk spare_disk,
                               size_t memory_bytes, Random random)
    : parts_(std::make_unique<Parts>(cluster, router, std::move(spare_disk), memory_bytes, random)) {
  namespace pb = internal::v1;
  cluster.Expose<durable::VirtualEndpoint, pb::OwnerCall, pb::CycleProbe, pb::TurnBatch, pb::HostQuery,
                 pb::ReleaseOwner, pb::DropInstance, pb::CatalogChanged, pb::CountActors, pb::Places, pb::WithdrawBatch,
                 pb::HandlerAsk, durable::ConfirmHost>();
  std::set<std::string> dispatchers;
  for (const App::VirtualSpec& spec : app.virtual_types()) {
    const Dispatch& dispatch = spec.options.dispatch;
    if (dispatch.where() == Dispatch::Where::kNamed && dispatchers.emplace(dispatch.name()).second) {
      cluster.system().Spawn<DispatcherCanary>(SpawnOptions{.dispatch = dispatch}, &cluster.health().workers(),
                                               std::string(dispatch.name()));
    }
    const durable::TurnRules rules{spec.options.turn_timeout, durable::RetryPolicyToProto(spec.options.retry),
                                   spec.options.idle_timeout};
    const auto type = std::make_shared<VirtualType>(*spec.type);
    type->inbox_capacity = spec.options.inbox_capacity;
    const durable::HostedType hosted{.type = type,
                                     .rules = std::make_shared<durable::TurnRules>(rules),
                                     .node = cluster.self().name,
                                     .stats = &parts_->stats.Of(spec.name),
                                     .services = &parts_->services,
                                     .memory = &parts_->instance_memory,
                                     .tracer = &cluster.tracer(),
                                     .abandoned_runs = &parts_->hosts.batches().abandoned_runs()};
    const SpawnOptions options{.mailbox_capacity = kVirtualMailbox, .dispatch = spec.options.dispatch};
    std::vector<Address<durable::TypeHost>> hosts(kHostsPerType);
    for (Address<durable::TypeHost>& host : hosts) host = cluster.system().Spawn<durable::TypeHost>(options, hosted);
    parts_->hosts.AddLocal(spec.name, type, hosted.rules, std::move(hosts));
  }
}

VirtualRuntime::~VirtualRuntime() = default;

void VirtualRuntime::Start() {
  Cluster& cluster = parts_->cluster;
  parts_->hosts.catalog().Start(
      cluster.system().Spawn<durable::CatalogLoader>(SpawnOptions{}, &parts_->router, &parts_->hosts),
      cluster.system().Spawn<durable::CatalogSaver>(SpawnOptions{}, &cluster, &parts_->router, &parts_->hosts));
  const auto endpoint = cluster.system().Spawn<durable::VirtualEndpoint>(
      SpawnOptions{.mailbox_capacity = kVirtualMailbox}, &parts_->owners, &parts_->hosts);
  // These cannot fail: no other actor has the names here yet.
  (void)cluster.Register(durable::EndpointName(cluster.self().name), endpoint);
  (void)cluster.Register(durable::CountingEndpointName(cluster.self().name), endpoint);
  parts_->hosts.Advertise(endpoint);
  cluster.system().Spawn<durable::ExpirySweeper>(SpawnOptions{}, &parts_->router, &parts_->owners);
  parts_->worker_env.registry = cluster.system().Spawn<durable::WorkerRegistry>(
      SpawnOptions{.mailbox_capacity = kVirtualMailbox}, &cluster, &parts_->hosts);
}

Future<void> VirtualRuntime::BeginStop(Duration timeout) {
  parts_->calls.BeginStop();
  auto [future, reply] = MakeFuture<void>();
  const std::shared_ptr<void> pending(nullptr, [reply = std::move(reply)](void*) mutable { reply(absl::OkStatus()); });
  // The end of its batch has forgiven each start already, so these calls only wait for that to be committed.
  for (const std::string& actor : parts_->hosts.batches().BeginStop()) {
    parts_->calls.Forgive(actor, /*sequence=*/0, timeout, [pending](const durable::CallResult&) {});
  }
  return std::move(future);
}

std::unique_ptr<ClientSession<actor::v1::HostRequest>> VirtualRuntime::OpenWorker(std::shared_ptr<ClientSink> sink) {
  return durable::OpenWorkerSession(parts_->cluster.system(), parts_->worker_env, std::move(sink));
}

std::shared_ptr<ShardListener> VirtualRuntime::listener() const {
  return {std::shared_ptr<void>(), &parts_->owners};  // not owning: the runtime outlives the replicas
}

durable::VirtualRouter& VirtualRuntime::router() { return parts_->calls; }
durable::HostDirectory& VirtualRuntime::hosts() { return parts_->hosts; }
durable::OwnerTable& VirtualRuntime::owners() { return parts_->owners; }
Cluster& VirtualRuntime::cluster() { return parts_->cluster; }
const durable::TypeStatsTable& VirtualRuntime::stats() const { return parts_->stats; }
const durable::StatusBudget& VirtualRuntime::status_budget() const { return parts_->status_budget; }
const TaskRunner& VirtualRuntime::runner() const { return parts_->runner; }

}  // namespace troupe
