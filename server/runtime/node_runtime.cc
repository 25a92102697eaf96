#include "server/runtime/node_runtime.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <future>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cluster/app/app_host.h"
#include "kvstore/placement/placement.h"
#include "kvstore/service/kv_session.h"
#include "kvstore/watch/watch_service.h"
#include "server/config/setting_checks.h"
#include "server/node/await_join.h"
#include "server/peer/grpc_links.h"
#include "server/runtime/derived_settings.h"
#include "server/runtime/node_facts.h"
#include "server/runtime/probation_file.h"

namespace troupe {
namespace {

constexpr Duration kUsualBootstrapWait = absl::Seconds(10);

// The shares of the stop timeout: for other nodes to take over, for calls in flight, for the actors' hooks, and for
// leaving gossip. Mailboxes are drained in what the first two leave unused.
constexpr double kHandOverShare = 0.3;
constexpr double kCallsShare = 0.5;
constexpr double kActorsShare = 0.1;
constexpr double kLeaveShare = 0.1;
// A stopping node that misses some of its files waits to see whether all will go. The wait is short, because until the
// rewrite only this process has their content.
constexpr double kRemovalShare = 0.1;
constexpr Duration kMaxRemovalPatience = absl::Milliseconds(500);
constexpr char kRemovedWhileStopping[] =
    "the data directory was removed while the node was stopping, and stays removed";
constexpr Duration kRestartReadyTimeout = absl::Seconds(60);
// A restarted node waits this long to learn the cluster's names before it claims its own. Its peers may all be down.
constexpr Duration kNamesTimeout = absl::Seconds(2);
// Likewise for the users, without which it would turn away the first callers.
constexpr Duration kUsersTimeout = absl::Seconds(1);
constexpr Duration kUsersPoll = absl::Milliseconds(10);
constexpr Duration kDiskPoll = absl::Milliseconds(5);
constexpr Duration kFirstMapTimeout = absl::Seconds(10);

// A node that bootstraps a cluster leads its shards before it has written the map. Until then it does not know the
// cluster version, and would store no fingerprints.
void AwaitFirstMap(TroupeNode& node) {
  const absl::StatusOr<Address<Placement>> placement =
      node.system().Lookup<Placement>(PlacementName(node.identity().name));
  if (placement.ok()) placement->Ask(AwaitMap{}, kFirstMapTimeout).Wait().IgnoreError();
}

[[noreturn]] void PrintAndExit(const absl::Status& reason) {
  const std::string text = absl::StrCat("error: ", reason.message(), "\n");
  std::ignore = write(STDERR_FILENO, text.data(), text.size());
  _exit(1);
}

etcd::PortTls EtcdPortTlsOf(const NodeConfig& config) {
  if (config.etcd_tls_cert.empty()) return etcd::PortTls::kOfNode;
  return config.etcd_tls_ca.empty() ? etcd::PortTls::kOwnCertificate : etcd::PortTls::kOwnCa;
}

etcd::PortTrust EtcdPortTrustOf(const NodeConfig& config) {
  return {.tls = EtcdPortTlsOf(config),
          .client_cert_auth = config.etcd_client_cert_auth == "on",
          .admits_strangers = TlsIsTurnedOff(config) || TlsModeOf(config) == TlsMode::kTransitional};
}

std::string MachineName() {
  char name[256] = "localhost";
  gethostname(name, sizeof(name) - 1);
  return name;
}

// A node that may hold replicas does not leave when it stops, so that the cluster reports its absence.
bool IsDispensable(TroupeNode& node, const NodeConfig& config, bool decommissioned) {
  const ClusterMap map = node.map();
  const ClusterMap::Node* self = map.Find(node.identity().id);
  const bool holds_replicas = self != nullptr && map.HasReplicas(*self);
  return decommissioned || (config.storage != "on" && !holds_replicas);
}

}  // namespace

ThreadExecutorOptions NodeRuntime::ExecutorOptionsFor(const App& app) const {
  ThreadExecutorOptions executor{.workers = options_.workers > 0 ? options_.workers : threads_.workers};
  // Shards wait for the blocking threads to apply entries. At a lower priority, a busy machine would starve them.
  executor.blocking_nice = 0;
  // A flood of logins must leave the shards their threads.
  if (!options_.config.etcd_listen.empty()) executor.blocking_threads += threads_.hashing_threads;
  executor.background_threads = 4;  // for listings, backups and verification
  std::set<std::string_view> dispatchers;
  for (const App::VirtualSpec& type : app.virtual_types()) {
    const Dispatch& dispatch = type.options.dispatch;
    if (dispatch.where() != Dispatch::Where::kNamed || !dispatchers.insert(dispatch.name()).second) continue;
    executor.dispatchers.push_back({.name = std::string(dispatch.name()), .workers = executor.workers});
  }
  return executor;
}

absl::Status NodeRuntime::Open(const ParsedConfig& parsed, const App& app) {
  absl::Status status = WithReservedTypes(app).Validate();
  if (status.ok()) status = thread_placement_.status();
  if (status.ok()) status = LoadTls();
  if (status.ok()) status = tracing_.Configure(options_.config);
  if (status.ok()) status = Listen();
  if (!status.ok()) return status;
  status = ListenForEtcd();
  if (status.ok()) status = ListenForHttp();
  if (status.ok()) status = OpenFiles();
  grpc_->ReleaseConnections();
  if (status.ok()) StartNode(parsed, app);
  return status;
}

absl::Status NodeRuntime::LoadTls() {
  absl::StatusOr<NodeTls> tls = NodeTls::Load(options_.config);
  if (!tls.ok()) return tls.status();
  tls_ = *std::move(tls);
  tls_monitor_ = std::make_unique<TlsMonitor>(options_.config, tls_.All());
  return absl::OkStatus();
}

absl::Status NodeRuntime::Listen() {
  transport_.SetMaxQueuedBytes(budgets_.lane_queue_bytes);
  transport_.SetTls(tls_.node);
  bootstrap_.SetTls(tls_.node);
  if (options_.config.peer_transport == "grpc") {
    DialWithGrpc(transport_, options_.grpc_lanes.value_or(DefaultGrpcLanes()));
  }
  std::map<std::string, RpcMethod> peer_methods = LinkMethods(transport_);
  bootstrap_.AddTo(peer_methods);
  absl::StatusOr<std::unique_ptr<GrpcServer>> grpc = GrpcServer::Listen(
      options_.config.listen, transport_,
      {.access = access_, .limits = budgets_.rpc, .loops = threads_.rpc_loops, .hold_connections = true},
      std::move(peer_methods));
  if (!grpc.ok()) return grpc.status();
  grpc_ = *std::move(grpc);
  loopback_monitor_.emplace(address(), AdvertisedAddress(options_.config, address(), MachineName()));
  return absl::OkStatus();
}

absl::Status NodeRuntime::ListenForEtcd() {
  if (options_.config.etcd_listen.empty()) return absl::OkStatus();
  etcd_ = std::make_unique<etcd::EtcdServer>(etcd::EtcdServerOptions{.tls = tls_.etcd,
                                                                     .trust = EtcdPortTrustOf(options_.config),
                                                                     .limits = budgets_.etcd_rpc,
                                                                     .http_buffer_bytes = budgets_.http_buffer_bytes,
                                                                     .loops = threads_.rpc_loops,
                                                                     .hashing_threads = threads_.hashing_threads});
  const absl::Status listening = etcd_->Listen(options_.config.etcd_listen);
  return {listening.code(), absl::StrCat("--etcd-listen: ", listening.message())};
}

// The node goes on without HTTP if the default port is taken.
absl::Status NodeRuntime::ListenForHttp() {
  const NodeConfig& config = options_.config;
  if (!config.metrics_listen.empty()) {
    absl::StatusOr<std::unique_ptr<MetricsListener>> metrics = MetricsListener::Open(config.metrics_listen);
    if (!metrics.ok()) return {metrics.status().code(), absl::StrCat("--metrics-listen: ", metrics.status().message())};
    metrics_ = *std::move(metrics);
  }
  const absl::StatusOr<std::string> host_port = HttpAddress(config, address());
  if (host_port.ok() && host_port->empty()) return absl::OkStatus();
  const Door::Budget budget{budgets_.http_buffer_bytes, budgets_.actor_call_bytes};
  absl::StatusOr<std::unique_ptr<Door>> http =
      host_port.ok() ? Door::Open(*host_port, access_, tls_.http, config.websocket_origins, budget)
                     : absl::StatusOr<std::unique_ptr<Door>>(host_port.status());
  if (!http.ok() && !config.http.empty()) return http.status();
  LOG_IF(WARNING, !http.ok()) << "no console and no metrics: " << http.status().message()
                              << "; --http gives them another port";
  if (http.ok()) http_ = *std::move(http);
  return absl::OkStatus();
}

absl::Status NodeRuntime::OpenFiles() {
  const NodeConfig& config = options_.config;
  NodeFilesOptions options{.directory = DirectoryOptionsOf(config),
                           .replace_copy = config.replace_copy,
                           .knows_others = !config.join.empty(),
                           .shards = NewClusterShards(options_),
                           .legacy_shards = LegacyShards(options_)};
  options.budget = StorageBudgetFor(resources_.processors, resources_.memory_bytes);
  options.keep_cluster = config.keep_cluster;
  if (!config.bootstrap_expect.empty()) options.elect = [this](DataDir& directory) { return Elect(directory); };
  absl::StatusOr<NodeFiles> files =
      OpenNodeFiles(std::move(options), executor_, [this](const absl::Status& why) { OnDiskFailure(why); });
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  const Duration removal_patience = std::min(kRemovalShare * stop_timeout(), kMaxRemovalPatience);
  disk_monitor_ = std::make_unique<DiskMonitor>(*files_.disk, ReserveOf(config), stop_progress_, removal_patience);
  // Until the disk is measured, a split would report that it lacks space.
  disk_monitor_->Check();
  first_join_ = files_.directory->cluster_id().empty();
  return absl::OkStatus();
}

absl::StatusOr<bool> NodeRuntime::Elect(DataDir& directory) {
  const NodeConfig& config = options_.config;
  if (absl::Status listed = CheckBootstrapList(config); !listed.ok()) return listed;
  const std::string advertised = AdvertisedAddress(config, address(), MachineName());
  waiting_since_ = executor_.Now();
  const auto report = [&](const std::string& cause, const std::string& remedy) {
    Problem problem{
        .summary = absl::StrCat("node ", config.name, " is running and waiting to create or join a cluster: ", cause),
        .remedy = remedy};
    if (const std::optional<Problem> warning = loopback_monitor_->Check(config.join, executor_.Now())) {
      problem = WithLoopbackWarning(std::move(problem), *warning);
    }
    absl::Status error =
        WaitingError(DescribeUnstarted(config, directory, advertised, executor_.Now() - waiting_since_), "", problem);
    ReportNotReady(std::string(error.message()));
    grpc_->RejectBeforeStart(error);
    return error;
  };
  const std::string retry = "try again in a moment";
  absl::Status logged = report("it is polling the nodes in --join", retry);
  bool warned = false;
  const auto waiting = [&](const std::string& cause, const std::string& remedy) {
    const absl::Status error = report(cause, remedy);
    const bool is_news = error.message() != logged.message();
    // The nodes of a new cluster never start at the same moment, so only a long wait is worth a warning.
    if (executor_.Now() - waiting_since_ < kUsualBootstrapWait) {
      LOG_IF(INFO, is_news) << error.message();
    } else {
      LOG_IF(WARNING, !std::exchange(warned, true) || is_news) << error.message();
    }
    logged = error;
    return CheckJoinTimeout(error);
  };
  grpc_->ReleaseConnections();
  absl::StatusOr<bool> elected = bootstrap_.Elect(directory, config.join, BootstrapSettings(options_), waiting);
  if (!elected.ok()) return elected;
  const char* outcome = *elected ? "was elected to bootstrap the cluster" : "has found a cluster to join";
  LOG(INFO) << "node " << config.name << " " << outcome;
  report(absl::StrCat("it ", outcome), retry).IgnoreError();
  return elected;
}

absl::Status NodeRuntime::CheckJoinTimeout(const absl::Status& waiting) const {
  if (executor_.Now() - waiting_since_ < options_.join_timeout) return absl::OkStatus();
  return absl::DeadlineExceededError(
      absl::StrCat("not joined after ", absl::FormatDuration(options_.join_timeout), ": ", waiting.message()));
}

void NodeRuntime::StartNode(const ParsedConfig& parsed, const App& app) {
  LogResources(resources_, detected_);
  LogPinning(*thread_placement_);
  const NodeConfig& config = options_.config;
  DataDir& directory = *files_.directory;
  const std::string advertised = AdvertisedAddress(config, address(), MachineName());
  transport_.SetAddress(advertised, directory.node_name());
  facts_ = FactsOf(parsed,
                   {{"advertise", advertised},
                    {"http", http_ == nullptr ? "off" : http_address()},
                    {"tls-mode", TlsModeName(access_.mode())},
                    {"suspect-timeout", absl::FormatDuration(swim::Config().suspicion_alpha * GossipOf(config).period)},
                    {"threads", absl::StrCat(resources_.processors)},
                    {"memory", absl::StrCat(resources_.memory_bytes >> 20, "MiB")}},
                   directory, executor_.Now());
  facts_.resources = [this, disk = files_.disk.get()] {
    return MeasureResources(resources_, disk->last_report().FullestUse());
  };
  waiting_since_ = facts_.started;
  const NodeRun run{.name = directory.node_name(), .id = directory.node_id(), .generation = directory.generation()};
  std::random_device entropy;
  node_ = std::make_unique<TroupeNode>(
      NodeIdentity{run, directory.cluster_id(), advertised}, Seeds(config, directory, advertised), facts_,
      Env{.executor = executor_,
          .random = Random((static_cast<uint64_t>(entropy()) << 32) | entropy()),
          .transport = transport_,
          .memory = directory,
          .disk = files_.disk->disk(),
          .refused = [this](const absl::Status& reason) { OnRejected(reason); },
          .shards = LegacyShards(options_),
          .max_log_bytes = budgets_.max_log_bytes,
          .snapshot_rate = ParseSize(config.snapshot_rate).value_or(0),
          .look_at_disk =
              [this](Measurement measurement) {
                return measurement == Measurement::kEarly ? disk_monitor_->Measure() : RunMonitors();
              },
          .app = &app,
          .placement = PlacementOf(options_),
          .format = directory.format(),
          .save_format = [&directory](uint32_t format) { return directory.RaiseFormat(format); },
          .decommissioned = [this] { OnDecommissioned(); },
          .budget = budgets_.store,
          .tls = tls_.node != nullptr,
          .etcd_address = etcd_ == nullptr ? "" : AdvertisedEtcdAddress(config, etcd_address(), advertised),
          .gossip = GossipOf(config),
          .probation = files_.probation,
          .save_probation = std::bind_front(WriteProbation, std::cref(directory))});
  bootstrap_.OnNodeStarted(directory, [this] { return !node_->identity().cluster_id.empty(); });
  node_->app_host().router().SetMaxBytes(budgets_.actor_call_bytes);
  tracing_.Attach(node_->cluster());
  api_.emplace(ApiBackend{*node_, tracing_.service(), access_, *grpc_->client_methods().reconnect_rounds,
                          std::make_shared<SessionBudget>(budgets_.sessions)});
  access_.SetPolicySource(node_->auth().policy());
  disk_monitor_->ReportTo(*node_);
  tls_monitor_->ReportTo(node_->health(), node_->auth().policy());
  CheckLoopback();
}

DiskRoom NodeRuntime::RunMonitors() {
  const DiskRoom room = disk_monitor_->Check();
  MutexLock lock(mutex_);
  if (!limit_monitor_.has_value()) return room;
  limit_monitor_->Tick();
  backup_size_.Tick(*node_);
  sync_.Tick(*node_);
  CheckLoopback();
  return room;
}

void NodeRuntime::CheckLoopback() {
  std::vector<std::string> others = options_.config.join;
  for (const swim::Member& member : node_->members()) others.push_back(member.node.address);
  if (const std::optional<Problem> warning = loopback_monitor_->Check(std::move(others), executor_.Now())) {
    node_->health().Warn(kLoopbackSubject, *warning);
  } else {
    node_->health().EndWarning(kLoopbackSubject, "no seed or peer is on another machine any more");
  }
}

absl::Status NodeRuntime::AwaitReady() {
  if (!first_join_ && !node_->awaits_map()) {
    absl::Status ready = node_->Ready(kRestartReadyTimeout).Wait();
    if (ready.ok() && files_.directory->founded()) AwaitFirstMap(*node_);
    absl::SleepFor(facts_.started + TimeForClaims(files_, node_->identity().address) - executor_.Now());
    return rejection().ok() ? ready : rejection();
  }
  absl::Status waiting = absl::UnavailableError(
      absl::StrCat("node ", options_.config.name, " is running and waiting to ",
                   node_->raises_version() ? "raise the version of its cluster" : "join a cluster"));
  LOG(INFO) << waiting.message();
  ReportNotReady(std::string(waiting.message()));
  const auto report = [&](const absl::Status& reason) {
    // The membership logs the problems of a join.
    LOG_IF(WARNING, node_->raises_version() && reason.message() != waiting.message()) << reason.message();
    waiting = reason;
    ReportNotReady(std::string(reason.message()));
    grpc_->RejectWhileJoining(*api_, reason);
  };
  const auto abort = [&] {
    CheckLoopback();
    return rejection().ok() ? CheckJoinTimeout(waiting) : rejection();
  };
  // An elected node has heard no other cluster during the election, so the time for a claim begins only now.
  const Instant claims_end = executor_.Now() + TimeForClaims(files_, node_->identity().address);
  absl::Status joined = AwaitJoin(*node_, facts_, report, abort);
  if (joined.ok()) absl::SleepFor(claims_end - executor_.Now());
  return joined;
}

absl::Status NodeRuntime::StartApp() {
  AppHost& host = node_->app_host();
  if (!host.app().catalog().empty()) node_->cluster().Joined(kNamesTimeout).Wait().IgnoreError();
  return host.Start();
}

absl::Status NodeRuntime::Serve() {
  const Instant deadline = executor_.Now() + kUsersTimeout;
  while (!node_->auth().policy().Current().ok() && executor_.Now() < deadline) absl::SleepFor(kUsersPoll);
  {
    MutexLock lock(mutex_);
    if (!rejection_.ok()) return rejection_;
    serving_ = true;
  }
  WarnOfIgnoredSettings(options_.config, node_->map());
  CheckLoopback();
  tracing_.StartExport(node_->cluster());
  grpc_->Serve(*api_);
  websocket_ = std::make_unique<WebSocketServer>(grpc_->client_methods(), budgets_.rpc, node_->identity().name);
  const auto backup_bytes = [this] { return backup_size_.bytes(); };
  const auto why_not_synced = [this] { return sync_.WhyNotSynced(); };
  const auto disk_report = [disk = files_.disk.get()] { return disk->last_report(); };
  const MethodStats* etcd_requests = etcd_ == nullptr ? nullptr : &etcd_->stats();
  const NodeParts parts{*node_,          transport_,      executor_,     files_.disk->disk(), disk_report,
                        tls_.node.get(), access_.audit(), *websocket_,   tracing_.stats(),    *api_,
                        etcd_requests,   backup_bytes,    why_not_synced};
  if (http_ != nullptr) http_->Serve(parts);
  if (metrics_ != nullptr) metrics_->Serve(parts);
  if (etcd_ != nullptr) {
    const std::string advertised = AdvertisedEtcdAddress(options_.config, etcd_address(), node_->identity().address);
    if (absl::Status served = etcd_->Serve(*api_, advertised); !served.ok()) return served;
  }
  MutexLock lock(mutex_);
  limit_monitor_.emplace(*node_, LimitMonitor::Servers{*grpc_, *websocket_, http_.get(), etcd_.get(), *api_->sessions},
                         access_.mode() != TlsMode::kOff);
  return absl::OkStatus();
}

absl::Status NodeRuntime::StopServing(const char* cause) {
  stop_began_ = executor_.Now();
  if (stopped_serving_.has_value()) return *stopped_serving_;
  // The others will miss this node, so they must not count on it while it hands its shards over.
  if (!IsDispensable(*node_, options_.config, decommissioned()) && node_->cluster().Members().size() > 1) {
    node_->health().Report(executor_.Now(), kStoppingSubject,
                           {.summary = absl::StrCat("node ", options_.config.name, " is stopping"),
                            .remedy = "start it again before you stop another node",
                            .own = true});
  }
  disk_monitor_->BeginStop();
  const Duration timeout = stop_timeout();
  {
    MutexLock lock(mutex_);
    limit_monitor_.reset();
  }
  ReportNotReady("the node stops");
  grpc_->AnnounceStop();
  if (etcd_ != nullptr) etcd_->AnnounceStop();
  Future<void> names = node_->app_host().HandOver(kHandOverShare * timeout);
  const bool handed_over = node_->HandOver(kHandOverShare * timeout).Wait().ok();
  LOG(INFO) << (handed_over ? "no shard is left to hand over" : "not all shards were handed over in time");
  std::move(names).Wait().IgnoreError();
  transport_.ClosePort();
  LOG(INFO) << cause << ": no new requests; requests in flight finish";
  if (http_ != nullptr) http_->Close();
  if (websocket_ != nullptr) websocket_->Drain();
  // Both ports drain at the same time, so that the calls of one cannot use up the other's time.
  std::future<bool> etcd_finished;
  if (etcd_ != nullptr)
    etcd_finished = std::async(std::launch::async, [&] { return etcd_->Shutdown(kCallsShare * timeout); });
  const auto stop_others = [&](Instant deadline) {
    const bool websockets_finished = websocket_ == nullptr || websocket_->Stop(deadline);
    return (etcd_ == nullptr || etcd_finished.get()) && websockets_finished;
  };
  const auto after_calls = [&] {
    // Only now, since the server first tells its watchers to go elsewhere, and then ends their calls by itself.
    node_->watch().Stop();
    LeaveIfDispensable(kLeaveShare * timeout);
  };
  const bool finished = grpc_->Shutdown(kCallsShare * timeout, after_calls, stop_others);
  if (metrics_ != nullptr) metrics_->Close();
  // The data on disk is consistent at any moment; only the callers that are cut off lose something.
  stopped_serving_ =
      finished ? absl::OkStatus()
               : absl::DeadlineExceededError(
                     "some calls did not finish in time, so the node ends without them; their outcome is unknown");
  return *stopped_serving_;
}

bool NodeRuntime::DiskHangs() const {
  const LogWriter& writer = files_.disk->disk().writer;
  const Instant deadline = executor_.Now() + kActorsShare * stop_timeout();
  while (writer.queued_bytes() > 0) {
    if (executor_.Now() >= deadline) return true;
    absl::SleepFor(kDiskPoll);
  }
  return false;
}

void NodeRuntime::LeaveIfDispensable(Duration timeout) {
  if (!IsDispensable(*node_, options_.config, decommissioned())) return;
  // If the announcement is lost, the others find this node dead instead.
  node_->cluster().Leave(timeout).Wait().IgnoreError();
}

void NodeRuntime::OnDecommissioned() {
  disk_monitor_->StopRepairing();
  LOG(INFO) << "node " << options_.config.name
            << " was decommissioned and has left the cluster; its data directory can be deleted";
  MutexLock lock(mutex_);
  decommissioned_ = true;
  changed_.NotifyAll();
}

bool NodeRuntime::decommissioned() const {
  MutexLock lock(mutex_);
  return decommissioned_;
}

void NodeRuntime::StopServingOnceDecommissioned() {
  {
    MutexLock lock(mutex_);
    changed_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return decommissioned_ || wait_ended_; });
    if (wait_ended_) return;
  }
  StopServing("decommissioned").IgnoreError();
  if (options_.on_decommissioned) options_.on_decommissioned();
}

void NodeRuntime::EndWaitForDecommission() {
  MutexLock lock(mutex_);
  wait_ended_ = true;
  changed_.NotifyAll();
}

absl::Status NodeRuntime::StopActors() {
  tls_monitor_.reset();
  const Duration timeout = stop_timeout();
  const Instant drain_by = stop_began_ + (kHandOverShare + kCallsShare) * timeout;
  const bool drained = node_->app_host().Drain(drain_by - executor_.Now()).Wait().ok();
  LOG_IF(WARNING, !drained) << "the application's actors did not empty their mailboxes within the stop timeout";
  absl::Status stopped = node_->system().Shutdown(kActorsShare * timeout);
  executor_.Stop();
  if (absl::Status whole = disk_monitor_->CheckAtStop(); !whole.ok()) stopped = whole;
  files_.disk.reset();
  LOG_IF(WARNING, disk_monitor_->FinishStop()) << kRemovedWhileStopping;
  files_.directory.reset();
  // The last spans get only time that is left over, with a margin for the exit.
  tracing_.StopExport(std::min(0.2 * timeout, stop_began_ + 0.9 * timeout - executor_.Now()));
  return stopped;
}

Duration NodeRuntime::stop_timeout() const {
  Duration timeout;
  CHECK(absl::ParseDuration(options_.config.stop_timeout, &timeout)) << "checked with the other settings";
  return timeout;
}

void NodeRuntime::ReportNotReady(const std::string& reason) {
  if (http_ != nullptr) http_->SayNotReady(reason);
  if (metrics_ != nullptr) metrics_->SayNotReady(reason);
  if (options_.on_not_ready) options_.on_not_ready(reason);
}

void NodeRuntime::OnRejected(const absl::Status& reason) {
  bool serving = false;
  {
    MutexLock lock(mutex_);
    if (!rejection_.ok()) return;
    rejection_ = reason;
    serving = serving_;
  }
  if (options_.on_fatal) return options_.on_fatal(reason);
  if (serving) PrintAndExit(reason);
}

void NodeRuntime::OnDiskFailure(const absl::Status& reason) const {
  absl::Status failure = absl::DataLossError(absl::StrCat(
      "the store failed: ", reason.message(),
      "\n  the node stops, so that it serves no unreliable data; writes that were not acknowledged may or may "
      "not be there\n  check the disk, then start it again"));
  const bool removed = disk_monitor_ != nullptr && disk_monitor_->RepairBeforeExit();
  if (removed) failure = absl::DataLossError(kRemovedWhileStopping);
  if (options_.on_fatal) options_.on_fatal(failure);
  PrintAndExit(failure);
}

absl::Status NodeRuntime::rejection() const {
  MutexLock lock(mutex_);
  return rejection_;
}

}  // namespace troupe
