// troupe-node: one node of a cluster, as a process.
#include <glog/logging.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor/executor/thread_executor.h"
#include "apps/cli/text.h"
#include "apps/http/door.h"
#include "apps/node/await_join.h"
#include "apps/node/config_warnings.h"
#include "apps/node/grpc_server.h"
#include "apps/node/node.h"
#include "apps/node/node_config.h"
#include "apps/node/node_files.h"
#include "apps/node/node_log.h"
#include "apps/version.h"
#include "cluster/transport/tcp_transport.h"
#include "kvstore/data_dir.h"

// jemalloc reads this variable. Without its own thread, memory that was freed in a burst goes back to the system only
// when the threads that freed it work again.
extern "C" {
const char* malloc_conf = "background_thread:true";
}

namespace troupe {
namespace {

#ifdef TROUPE_SHARDS  // for a benchmark
constexpr ShardId kShards = TROUPE_SHARDS;
#else
constexpr ShardId kShards = kFoundingShards;
#endif

constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;
// The parts of --stop-timeout: for other nodes to take over, for the answers under way, and for the actors.
constexpr double kForHandOver = 0.3;
constexpr double kForAnswers = 0.5;
constexpr double kForActors = 0.1;

// Never destroyed: threads may log until the process ends.
NodeLog& Log() {
  static NodeLog& log = *new NodeLog(STDERR_FILENO);
  return log;
}

int Fail(const absl::Status& status, int exit_code) {
  std::cerr << Log().AsRecord(absl::StrCat("error: ", status.message(), "\n"));
  return exit_code;
}

// Ends the process as it is, once the log is written or nobody reads it.
[[noreturn]] void Exit(int code) {
  std::cout.flush();
  Log().Flush(absl::Milliseconds(200));
  _exit(code);
}

void StartLogging(const std::string& level, const std::string& format, const std::string& node) {
  FLAGS_minloglevel = level == "warning" ? google::WARNING : level == "error" ? google::ERROR : google::INFO;
  if (level == "debug") FLAGS_v = 1;
  google::InitGoogleLogging("troupe-node");
  Log().TakeOver();
  if (format == "json") Log().UseJson(node);
  // gRPC's own log would repeat, with file names and numbers, what this program says in sentences.
  setenv("GRPC_VERBOSITY", level == "debug" ? "ERROR" : "NONE", /*overwrite=*/0);
}

// Takes SIGTERM and Ctrl-C from the program's first moment on: one thread waits for them, and all others block them.
// SIGHUP, which a log rotation or a closed terminal sends, only opens the log anew.
class StopSignal {
 public:
  StopSignal() {
    sigemptyset(&signals_);
    sigaddset(&signals_, SIGTERM);
    sigaddset(&signals_, SIGINT);
    sigset_t all = signals_;
    sigaddset(&all, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &all, nullptr);
    signal(SIGPIPE, SIG_IGN);
    std::thread([this, waited = all]() mutable {
      for (;;) {
        int number = 0;
        sigwait(&waited, &number);
        if (number == SIGHUP) {
          Log().Reopen();
          continue;
        }
        // Nothing is served yet, and the disk may hang, so the process ends at once.
        if (!serving_) _exit(0);
        arrived_.set_value(number == SIGTERM ? "SIGTERM" : "Ctrl-C");
        // The next one is for the process itself, which it ends.
        sigemptyset(&waited);
        sigaddset(&waited, SIGHUP);
      }
    }).detach();
  }
  // From now on a signal makes Await return; until now it ends the process at once.
  void Serving() { serving_ = true; }
  // Calls `meanwhile` once a second.
  const char* Await(const std::function<void()>& meanwhile) {
    std::future<const char*> arrived = arrived_.get_future();
    while (arrived.wait_for(std::chrono::seconds(1)) != std::future_status::ready) meanwhile();
    const char* name = arrived.get();
    // A second signal ends the process at once.
    pthread_sigmask(SIG_UNBLOCK, &signals_, nullptr);
    return name;
  }

 private:
  sigset_t signals_;
  std::atomic<bool> serving_{false};
  std::promise<const char*> arrived_;
};

// Each connection costs a descriptor.
void AllowManyConnections() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
}

// Ends the process after that time, even if something hangs: a disk, say. What is on the disk is whole at any moment.
void ExitInAnyCase(Duration timeout) {
  signal(SIGALRM, [](int) {
    constexpr char kReason[] = "error: the node did not stop in time, so it ends as it is\n";
    (void)!write(STDERR_FILENO, kReason, sizeof kReason - 1);
    _exit(kExitFailed);
  });
  const itimerval timer = {.it_interval = {}, .it_value = absl::ToTimeval(timeout)};
  setitimer(ITIMER_REAL, &timer, nullptr);
}

std::string MakeId() {
  std::random_device entropy;
  std::string id;
  for (int i = 0; i < 4; ++i) id += absl::StrFormat("%08x", entropy());
  return id;
}

[[noreturn]] void ExitOnBrokenDisk(const absl::Status& reason) {
  // Nothing in memory can be trusted now, so nothing is run on the way out.
  const std::string text = Log().AsRecord(
      absl::StrCat("error: the store failed: ", absl::string_view(reason.message()),
                   "\n  the node stops, so that no unsure answer leaves it; writes that were not answered may or may "
                   "not be there\n  see to the disk, then start it again\n"));
  (void)!write(STDERR_FILENO, text.data(), text.size());
  _exit(kExitFailed);
}

// Ends the process, since the other nodes refuse this one.
void ExitWhenRefused(const absl::Status& reason) {
  const std::string text = Log().AsRecord(absl::StrCat("error: ", absl::string_view(reason.message()), "\n"));
  (void)!write(STDERR_FILENO, text.data(), text.size());
  Exit(kExitFailed);
}

std::string MachineName() {
  char name[256] = "localhost";
  gethostname(name, sizeof(name) - 1);
  return name;
}

DiskReserve ReserveOf(const NodeConfig& config) {
  // The text was checked with the other settings.
  if (const std::optional<uint64_t> bytes = ParseSize(config.disk_reserve)) return {.bytes = *bytes, .percent = 0};
  return {.percent = static_cast<uint64_t>(std::atoi(config.disk_reserve.c_str()))};
}

// The nodes to ask for the cluster: those that the operator names, and those that this node knew before.
std::vector<std::string> Seeds(const NodeConfig& config, const DataDir& directory, const std::string& self) {
  std::vector<std::string> seeds = config.join;
  seeds.insert(seeds.end(), directory.peers().begin(), directory.peers().end());
  std::sort(seeds.begin(), seeds.end());
  seeds.erase(std::unique(seeds.begin(), seeds.end()), seeds.end());
  seeds.erase(std::remove(seeds.begin(), seeds.end(), self), seeds.end());
  return seeds;
}

// `chosen` has what the node has made of settings that were left open.
NodeFacts FactsOf(const ParsedConfig& parsed, const std::map<std::string, std::string>& chosen,
                  const DataDir& directory, Instant now) {
  // A path may be any bytes, but clients reject a response with a string that is not UTF-8.
  const std::string data_dir = IsUtf8(directory.path()) ? directory.path() : Escaped(directory.path());
  NodeFacts facts{.version = kProductVersion, .data_dir = data_dir, .format = DataDir::kFormat, .started = now};
  for (SettingInForce& setting : SettingsInForce(parsed)) {
    if (const auto found = chosen.find(setting.name); setting.value.empty() && found != chosen.end()) {
      setting.value = found->second;
    }
    facts.settings.push_back({std::move(setting.name), std::move(setting.value), std::move(setting.origin)});
  }
  return facts;
}

// A node that joins for the first time waits as long as it takes, since there is nothing that it could serve before.
absl::Status AwaitReady(TroupeNode& node, const DataDir& directory, const NodeFacts& facts, GrpcServer& server,
                        Door* door) {
  if (!directory.cluster_id().empty()) return node.Ready(absl::Seconds(60)).Wait();
  std::cout << "troupe-node " << kProductVersion << ": " << directory.node_name()
            << " waits to be taken into the cluster" << std::endl;
  const std::string waiting = absl::StrCat("node ", directory.node_name(), " is running and waiting to join a cluster");
  LOG(INFO) << waiting;
  if (door != nullptr) door->SayNotReady(waiting);
  return AwaitJoin(node, facts, [&](const absl::Status& reason) {
    if (door != nullptr) door->SayNotReady(std::string(reason.message()));
    server.RejectWhileJoining(node, reason);
  });
}

// Where a client on this machine reaches what listens there: 0.0.0.0 is no address to call.
std::string CallAt(const std::string& listening) {
  const std::string port = listening.substr(listening.rfind(':'));
  if (absl::StartsWith(listening, "0.0.0.0:")) return "127.0.0.1" + port;
  return absl::StartsWith(listening, "[::]:") ? "[::1]" + port : listening;
}

// Opens the door for people and what collects metrics. The node serves without it, unless it was asked for.
absl::StatusOr<std::unique_ptr<Door>> OpenDoor(const NodeConfig& config, const std::string& listening) {
  const absl::StatusOr<std::string> address = HttpAddress(config, listening);
  if (address.ok() && address->empty()) return nullptr;
  absl::StatusOr<std::unique_ptr<Door>> door =
      address.ok() ? Door::Open(*address) : absl::StatusOr<std::unique_ptr<Door>>(address.status());
  if (door.ok() || !config.http.empty()) return door;
  LOG(WARNING) << "no console and no metrics: " << door.status().message() << "; --http gives them another port";
  return nullptr;
}

void PrintBanner(const DataDir& directory, const NodeIdentity& self, size_t copies, const GrpcServer& server,
                 const Door* door) {
  const char* how = directory.founder() && directory.founded() ? "  (founded now)"
                    : directory.founded()                      ? "  (joined now)"
                                                               : "";
  std::cout << "troupe-node " << kProductVersion << "\n"
            << "  node     " << self.name << "  (" << self.id << ", run " << self.generation << ")\n"
            << "  cluster  " << self.cluster_id << how << "\n"
            << "  data     " << Harmless(directory.path()) << "  (format " << DataDir::kFormat << ")\n"
            << "  shards   "
            << (copies == 0 ? "none yet: a cluster of three nodes has three copies of each"
                            : absl::StrCat(copies, " here; troupe status says how many nodes may fail"))
            << "\n"
            << "  gRPC     " << server.address()
            << (self.address == server.address() ? "" : absl::StrCat("  (other nodes call ", self.address, ")")) << "\n"
            << "  console  " << (door == nullptr ? "off" : absl::StrCat("http://", door->address(), "/")) << "\n"
            << "  try      troupe --endpoint=" << CallAt(server.address()) << " status\n"
            << "ready" << std::endl;
}

// Threads of this class do not push others off a core when they wake, so that a busy node does more in each turn: a
// fifth more sets on two cores. Where a core is free, they run at once as ever.
void PreferBatches() {
  const sched_param none{};
  PLOG_IF(WARNING, sched_setscheduler(0, SCHED_BATCH, &none) != 0) << "the scheduling class cannot be set";
}

void ReportLostLines(TroupeNode& node) {
  const uint64_t lost = Log().lost();
  if (lost == 0) return;
  node.health().Report(node.system().executor().Now(), "log",
                       {.summary = absl::StrCat("nobody takes the log of node ", node.identity().name),
                        .remedy = "look at what reads it: a pager, a collector, a terminal that stands still",
                        .details = absl::StrCat(lost, " lines are lost"),
                        .own = true},
                       absl::Seconds(10));
}

int Run(const ParsedConfig& parsed) {
  const NodeConfig& config = parsed.config;
  PreferBatches();
  // This comes before all threads, which inherit what it blocks.
  StopSignal stop;
  StartLogging(config.log_level, config.log_format, config.name);
  for (const std::string& warning : ConfigWarnings(parsed, environ)) LOG(WARNING) << warning;
  AllowManyConnections();
  TcpTransport transport;
  absl::StatusOr<std::unique_ptr<GrpcServer>> server = GrpcServer::Listen(config.listen, transport);
  if (!server.ok()) return Fail(server.status(), kExitFailed);
  absl::StatusOr<std::unique_ptr<Door>> door = OpenDoor(config, (*server)->address());
  if (!door.ok()) return Fail(door.status(), kExitFailed);
  ThreadExecutor executor({});
  absl::StatusOr<NodeFiles> files = OpenNodeFiles({.directory = {.path = config.data_dir,
                                                                 .node_name = config.name,
                                                                 .make_id = MakeId,
                                                                 .now = absl::Now(),
                                                                 .join = !config.join.empty()},
                                                   .replace_copy = config.replace_copy,
                                                   .knows_others = !config.join.empty(),
                                                   .shards = kShards},
                                                  executor, ExitOnBrokenDisk);
  if (!files.ok()) return Fail(files.status(), kExitFailed);
  DataDir& directory = *files->directory;
  if (!files->set_aside.empty()) {
    std::cout << "troupe-node " << kProductVersion << ": " << config.name
              << " begins anew and gets its data from the other nodes\n  what it had is in "
              << Harmless(files->set_aside) << ": delete that once troupe status is healthy" << std::endl;
  } else if (config.replace_copy && !directory.founded()) {
    std::cout << "troupe-node " << kProductVersion << ": the data of " << config.name
              << " need not be replaced, so --replace-copy changes nothing" << std::endl;
  }

  const std::string address = AdvertisedAddress(config, (*server)->address(), MachineName());
  transport.SetAddress(address, directory.node_name());
  Random random((static_cast<uint64_t>(std::random_device{}()) << 32) | std::random_device{}());
  const NodeFacts facts =
      FactsOf(parsed, {{"advertise", address}, {"http", *door == nullptr ? "off" : (*door)->address()}}, directory,
              executor.Now());
  TroupeNode node(
      {NodeRun{.name = directory.node_name(), .id = directory.node_id(), .generation = directory.generation()},
       directory.cluster_id(), address},
      Seeds(config, directory, address), facts,
      {.executor = executor,
       .random = random,
       .transport = transport,
       .memory = directory,
       .disk = files->disk->disk(),
       .refused = ExitWhenRefused,
       .shards = kShards,
       .snapshot_rate = *ParseSize(config.snapshot_rate),
       .look_at_disk = [disk = files->disk.get(), reserve = ReserveOf(config)] { return disk->Look(reserve); }});
  Log().NameActors([&system = node.system()](uint64_t id) {
    const std::shared_ptr<LocalCell> actor = system.Find(ActorId{id});
    return actor == nullptr ? "" : actor->label();
  });
  absl::Status ready = AwaitReady(node, directory, facts, **server, door->get());
  if (!ready.ok()) {
    // The threads that run by now cannot be stopped in order.
    Fail(ready, kExitFailed);
    _exit(kExitFailed);
  }
  stop.Serving();
  (*server)->Serve(node);
  if (*door != nullptr) (*door)->Serve({node, transport, executor, files->disk->disk()});
  const std::map<ShardId, Copy> copies = files->disk->disk().logs.Copies();
  PrintBanner(directory, node.identity(), copies.size() - copies.count(kMapShard), **server, door->get());

  const char* signal = stop.Await([&node] { ReportLostLines(node); });
  Duration timeout;
  CHECK(absl::ParseDuration(config.stop_timeout, &timeout)) << "checked with the other settings";
  ExitInAnyCase(timeout);
  if (*door != nullptr) (*door)->SayNotReady("the node stops");
  (void)node.HandOver(kForHandOver * timeout).Wait();
  LOG(INFO) << signal << ": no new requests; answers under way finish";
  if (*door != nullptr) (*door)->Close();
  if (!(*server)->Shutdown(kForAnswers * timeout)) {
    // What is on the disk is whole at any moment; only the callers that have been cut off lose something.
    LOG(ERROR) << "some calls did not finish in time, so the node ends without them; their outcome is unknown";
    Exit(kExitFailed);
  }
  absl::Status stopped = node.system().Shutdown(kForActors * timeout);
  if (!stopped.ok()) LOG(WARNING) << stopped.message();
  executor.Stop();
  // The disk is closed by hand, and the rest is left to the system: gRPC would take up to 10 s to destroy it.
  files->disk.reset();
  LOG(INFO) << "stopped";
  Exit(0);
}

int Main(const std::vector<std::string>& args) {
  absl::StatusOr<ParsedConfig> parsed = ParseNodeConfig(args, ProcessEnvironment, ReadWholeFile);
  if (!parsed.ok()) return Fail(parsed.status(), kExitUsage);
  switch (parsed->action) {
    case ParsedConfig::Action::kHelp:
      std::cout << NodeHelp();
      return 0;
    case ParsedConfig::Action::kVersion:
      std::cout << "troupe-node " << kProductVersion << "\n";
      return 0;
    case ParsedConfig::Action::kPrintConfig:
      for (const std::string& text : ConfigWarnings(*parsed, environ)) std::cerr << "warning: " << text << "\n";
      std::cout << PrintNodeConfig(*parsed);
      return 0;
    case ParsedConfig::Action::kRun:
      break;
  }
  return Run(*parsed);
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) { return troupe::Main(std::vector<std::string>(argv + 1, argv + argc)); }
