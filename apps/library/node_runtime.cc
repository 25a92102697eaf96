#include "apps/library/node_runtime.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "apps/cli/text.h"
#include "apps/node/actor_methods.h"
#include "apps/node/await_join.h"
#include "apps/peer/grpc_links.h"
#include "apps/version.h"
#include "cluster/app/app_host.h"

namespace troupe {
namespace {

// The shares of the stop timeout: for other nodes to take over, for calls in flight, and for the actors' hooks.
// Mailboxes are drained in what the first two leave unused.
constexpr double kHandOverShare = 0.3;
constexpr double kCallsShare = 0.5;
constexpr double kActorsShare = 0.1;
constexpr Duration kRestartReadyTimeout = absl::Seconds(60);
// A restarted node waits this long to learn the cluster's names before it claims its own. Its peers may all be down.
constexpr Duration kNamesTimeout = absl::Seconds(2);

[[noreturn]] void PrintAndExit(const absl::Status& reason) {
  const std::string text = absl::StrCat("error: ", reason.message(), "\n");
  std::ignore = write(STDERR_FILENO, text.data(), text.size());
  _exit(1);
}

std::string RandomId() {
  std::random_device entropy;
  std::string id;
  for (int i = 0; i < 4; ++i) id += absl::StrFormat("%08x", entropy());
  return id;
}

std::string MachineName() {
  char name[256] = "localhost";
  gethostname(name, sizeof(name) - 1);
  return name;
}

DiskReserve ReserveOf(const NodeConfig& config) {
  if (const std::optional<uint64_t> bytes = ParseSize(config.disk_reserve)) return {.bytes = *bytes, .percent = 0};
  return {.percent = std::stoull(config.disk_reserve)};
}

// At cluster version 5 nodes do not save the map, so they must know the number of shards by themselves.
ShardId LegacyShards(const NodeOptions& options) { return options.shards == 0 ? kFoundingShards : options.shards; }

ShardId NewClusterShards(const NodeOptions& options) {
  return ParseCount(options.config.shards).value_or(LegacyShards(options));
}

PlacementSettings PlacementOf(const NodeConfig& config) {
  return {.zone = config.zone,
          .storage = config.storage == "on",
          .replace_after = ParseReplaceAfter(config.replace_after).value_or(kDefaultReplaceAfter),
          .replication_factor = ParseCount(config.replicas).value_or(kDefaultReplicationFactor)};
}

void WarnOfIgnoredSettings(const NodeConfig& config, const ClusterMap& map) {
  if (map.epoch == 0) return;
  const auto shards = static_cast<uint32_t>(map.shards());
  LOG_IF(WARNING, ParseCount(config.shards).value_or(shards) != shards)
      << "--shards=" << config.shards << " is ignored: the cluster was created with " << shards
      << " shards; remove the setting, or back up the cluster and restore it into a new one";
  LOG_IF(WARNING, ParseCount(config.replicas).value_or(map.replication_factor) != map.replication_factor)
      << "--replicas=" << config.replicas << " is ignored: the cluster's replication factor is "
      << map.replication_factor << "; remove the setting, or run: troupe rebalance --replicas=" << config.replicas;
}

// The nodes that the operator names, and those that this node knew before.
std::vector<std::string> Seeds(const NodeConfig& config, const DataDir& directory, const std::string& self) {
  std::vector<std::string> seeds = config.join;
  seeds.insert(seeds.end(), directory.peers().begin(), directory.peers().end());
  std::sort(seeds.begin(), seeds.end());
  seeds.erase(std::unique(seeds.begin(), seeds.end()), seeds.end());
  std::erase(seeds, self);
  return seeds;
}

// `chosen` has the values that the node has picked for settings that were left empty.
NodeFacts FactsOf(const ParsedConfig& parsed, const std::map<std::string, std::string>& chosen,
                  const DataDir& directory, Instant now) {
  // A path may be any bytes, but clients reject a response with a string that is not UTF-8.
  const std::string data_dir = IsUtf8(directory.path()) ? directory.path() : Escaped(directory.path());
  NodeFacts facts{.version = kProductVersion,
                  .data_dir = data_dir,
                  .format = [&directory] { return directory.format(); },
                  .started = now};
  for (SettingInForce& setting : SettingsInForce(parsed)) {
    if (const auto found = chosen.find(setting.name); setting.value.empty() && found != chosen.end()) {
      setting.value = found->second;
    }
    facts.settings.push_back({std::move(setting.name), std::move(setting.value), std::move(setting.origin)});
  }
  return facts;
}

// Returns null if HTTP is off. The node also goes on without it if the default port is taken.
absl::StatusOr<std::unique_ptr<Door>> OpenHttp(const NodeConfig& config, const std::string& listening) {
  const absl::StatusOr<std::string> address = HttpAddress(config, listening);
  if (address.ok() && address->empty()) return nullptr;
  absl::StatusOr<std::unique_ptr<Door>> http =
      address.ok() ? Door::Open(*address) : absl::StatusOr<std::unique_ptr<Door>>(address.status());
  if (http.ok() || !config.http.empty()) return http;
  LOG(WARNING) << "no console and no metrics: " << http.status().message() << "; --http gives them another port";
  return nullptr;
}

}  // namespace

absl::Status NodeRuntime::Open(const ParsedConfig& parsed, const App& app) {
  absl::Status status = app.Validate();
  if (status.ok()) status = Listen();
  if (!status.ok()) return status;
  grpc_->HoldConnections();
  status = OpenFiles();
  grpc_->ReleaseConnections();
  if (status.ok()) StartNode(parsed, app);
  return status;
}

absl::Status NodeRuntime::Listen() {
  DialWithGrpc(transport_, options_.grpc_lanes.value_or(DefaultGrpcLanes()));
  absl::StatusOr<std::unique_ptr<GrpcServer>> grpc =
      GrpcServer::Listen(options_.config.listen, transport_, LinkMethods(transport_));
  if (!grpc.ok()) return grpc.status();
  grpc_ = *std::move(grpc);
  absl::StatusOr<std::unique_ptr<Door>> http = OpenHttp(options_.config, address());
  if (!http.ok()) return http.status();
  http_ = *std::move(http);
  return absl::OkStatus();
}

absl::Status NodeRuntime::OpenFiles() {
  const NodeConfig& config = options_.config;
  absl::StatusOr<NodeFiles> files = OpenNodeFiles({.directory = {.path = config.data_dir,
                                                                 .node_name = config.name,
                                                                 .make_id = RandomId,
                                                                 .now = absl::Now(),
                                                                 .join = !config.join.empty()},
                                                   .replace_copy = config.replace_copy,
                                                   .knows_others = !config.join.empty(),
                                                   .shards = NewClusterShards(options_),
                                                   .legacy_shards = LegacyShards(options_)},
                                                  executor_, [this](const absl::Status& why) { OnDiskFailure(why); });
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  first_join_ = files_.directory->cluster_id().empty();
  return absl::OkStatus();
}

void NodeRuntime::StartNode(const ParsedConfig& parsed, const App& app) {
  const NodeConfig& config = options_.config;
  DataDir& directory = *files_.directory;
  const std::string advertised = AdvertisedAddress(config, address(), MachineName());
  transport_.SetAddress(advertised, directory.node_name());
  facts_ = FactsOf(parsed, {{"advertise", advertised}, {"http", http_ == nullptr ? "off" : http_address()}}, directory,
                   executor_.Now());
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
          .snapshot_rate = ParseSize(config.snapshot_rate).value_or(0),
          .look_at_disk = [disk = files_.disk.get(), reserve = ReserveOf(config)] { return disk->Look(reserve); },
          .app = &app,
          .placement = PlacementOf(config),
          .format = directory.format(),
          .save_format = [&directory](uint32_t format) { return directory.RaiseFormat(format); }});
  grpc_->AddMethods(ActorMethods(node_->app_host().router()));
}

absl::Status NodeRuntime::AwaitReady() {
  if (!first_join_) {
    absl::Status ready = node_->Ready(kRestartReadyTimeout).Wait();
    return rejection().ok() ? ready : rejection();
  }
  absl::Status waiting =
      absl::UnavailableError(absl::StrCat("node ", options_.config.name, " is running and waiting to join a cluster"));
  LOG(INFO) << waiting.message();
  ReportNotReady(std::string(waiting.message()));
  const auto report = [&](const absl::Status& reason) {
    waiting = reason;
    ReportNotReady(std::string(reason.message()));
    grpc_->RejectWhileJoining(*node_, reason);
  };
  const auto abort = [&] {
    if (executor_.Now() - facts_.started < options_.join_timeout) return rejection();
    return absl::DeadlineExceededError(
        absl::StrCat("not joined after ", absl::FormatDuration(options_.join_timeout), ": ", waiting.message()));
  };
  return AwaitJoin(*node_, facts_, report, abort);
}

absl::Status NodeRuntime::StartApp() {
  AppHost& host = node_->app_host();
  if (!host.app().catalog().empty()) node_->cluster().Joined(kNamesTimeout).Wait().IgnoreError();
  return host.Start();
}

absl::Status NodeRuntime::Serve() {
  {
    MutexLock lock(mutex_);
    if (!rejection_.ok()) return rejection_;
    serving_ = true;
  }
  WarnOfIgnoredSettings(options_.config, node_->map());
  grpc_->Serve(*node_);
  if (http_ != nullptr) http_->Serve({*node_, transport_, executor_, files_.disk->disk()});
  return absl::OkStatus();
}

absl::Status NodeRuntime::StopServing(const char* cause) {
  stop_began_ = executor_.Now();
  const Duration timeout = stop_timeout();
  ReportNotReady("the node stops");
  grpc_->AnnounceStop();
  Future<void> names = node_->app_host().HandOver(kHandOverShare * timeout);
  node_->HandOver(kHandOverShare * timeout).Wait().IgnoreError();
  std::move(names).Wait().IgnoreError();
  LOG(INFO) << cause << ": no new requests; answers under way finish";
  if (http_ != nullptr) http_->Close();
  if (grpc_->Shutdown(kCallsShare * timeout)) return absl::OkStatus();
  // The data on disk is consistent at any moment; only the callers that are cut off lose something.
  return absl::DeadlineExceededError(
      "some calls did not finish in time, so the node ends without them; their outcome is unknown");
}

absl::Status NodeRuntime::StopActors() {
  const Duration timeout = stop_timeout();
  const Instant drain_by = stop_began_ + (kHandOverShare + kCallsShare) * timeout;
  const bool drained = node_->app_host().Drain(drain_by - executor_.Now()).Wait().ok();
  LOG_IF(WARNING, !drained) << "the application's actors did not empty their mailboxes within the stop timeout";
  absl::Status stopped = node_->system().Shutdown(kActorsShare * timeout);
  executor_.Stop();
  files_.disk.reset();
  files_.directory.reset();
  return stopped;
}

Duration NodeRuntime::stop_timeout() const {
  Duration timeout;
  CHECK(absl::ParseDuration(options_.config.stop_timeout, &timeout)) << "checked with the other settings";
  return timeout;
}

void NodeRuntime::ReportNotReady(const std::string& reason) {
  if (http_ != nullptr) http_->SayNotReady(reason);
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
  const absl::Status failure = absl::DataLossError(
      absl::StrCat("the store failed: ", reason.message(),
                   "\n  the node stops, so that no unsure answer leaves it; writes that were not answered may or may "
                   "not be there\n  see to the disk, then start it again"));
  if (options_.on_fatal) options_.on_fatal(failure);
  PrintAndExit(failure);
}

absl::Status NodeRuntime::rejection() const {
  MutexLock lock(mutex_);
  return rejection_;
}

}  // namespace troupe
