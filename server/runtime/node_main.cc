#include "server/runtime/node_main.h"

#include <glog/logging.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/synchronization/mutex.h"
#include "server/config/config_warnings.h"
#include "server/runtime/allocator.h"
#include "server/runtime/app_flags.h"
#include "server/runtime/banner.h"
#include "server/runtime/node_log.h"
#include "server/runtime/node_runtime.h"
#include "server/runtime/recover_command.h"
#include "server/runtime/service_notifier.h"
#include "server/runtime/stop_signal.h"
#include "support/text.h"
#include "support/version.h"

extern "C" {
// Writes the profile of a build with -fprofile-generate, which _exit would lose. It is null in other builds.
[[gnu::weak]] void __gcov_dump();  // NOLINT(bugprone-reserved-identifier)
}

namespace troupe {
namespace {

constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;

// Never destroyed: threads may log until the process ends.
NodeLog& Log() {
  static NodeLog& log = *new NodeLog(STDERR_FILENO);
  return log;
}

int Fail(const absl::Status& status, int exit_code) {
  std::cerr << Log().AsRecord(absl::StrCat("error: ", status.message(), "\n"));
  return exit_code;
}

void Print(const std::string& lines) { std::cout << Log().AsOutput(lines) << std::flush; }

// An error in the settings leaves no settings to go by, but whoever collects the log expects JSON all the same.
int FailUsage(const absl::Status& status, const std::vector<std::string>& args) {
  constexpr std::string_view kFlag = "--log-format=";
  std::string format = ProcessEnvironment("TROUPE_LOG_FORMAT").value_or("");
  for (const std::string& arg : args) {
    if (arg.starts_with(kFlag)) format = arg.substr(kFlag.size());
  }
  if (absl::EqualsIgnoreCase(format, "json")) Log().UseJson(/*node=*/"");
  return Fail(status, kExitUsage);
}

// Ends the process as it is, once the log is written or nobody reads it.
[[noreturn]] void Exit(int code) {
  std::cout.flush();
  Log().Flush(absl::Milliseconds(200));
  if (__gcov_dump != nullptr) __gcov_dump();
  _exit(code);
}

void StartLogging(const std::string& level, const std::string& format, const std::string& node) {
  FLAGS_minloglevel = level == "warning" ? google::WARNING : level == "error" ? google::ERROR : google::INFO;
  if (level == "debug") FLAGS_v = 1;
  google::InitGoogleLogging("troupe-node");
  Log().TakeOver();
  if (format == "json") Log().UseJson(node);
  // gRPC's own log would only repeat this program's errors, and it is never JSON.
  setenv("GRPC_VERBOSITY", level == "debug" && format != "json" ? "ERROR" : "NONE", /*overwrite=*/0);
}

// Each connection costs a descriptor.
void AllowManyConnections() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
}

// Ends the process after that time, even if something hangs: a disk, say. What is on the disk is whole at any moment.
void ExitInAnyCase(Duration timeout) {
  // A signal handler must not allocate or lock.
  static const std::string& reason =
      *new std::string(Log().AsRecord("error: the node did not stop in time, so it exits now\n"));
  signal(SIGALRM, [](int) {
    std::ignore = write(STDERR_FILENO, reason.data(), reason.size());
    _exit(kExitFailed);
  });
  const itimerval timer = {.it_interval = {}, .it_value = absl::ToTimeval(timeout)};
  setitimer(ITIMER_REAL, &timer, nullptr);
}

// Runs no destructor: after a fatal error, nothing in memory can be trusted.
[[noreturn]] void ExitOnFatal(const absl::Status& reason) {
  const std::string text = Log().AsRecord(absl::StrCat("error: ", reason.message(), "\n"));
  std::ignore = write(STDERR_FILENO, text.data(), text.size());
  // The log may be on the disk that has failed.
  if (absl::IsDataLoss(reason)) _exit(kExitFailed);
  Exit(kExitFailed);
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

int RunUntilSignal(const ParsedConfig& parsed, const App& app, NodeOptions options) {
  const NodeConfig& config = parsed.config;
  PreferBatches();
  // This comes before all threads, which inherit the signal mask.
  StopSignal& stop = StopSignal::Install([] { Log().Reopen(); });
  StartLogging(config.log_level, config.log_format, config.name);
  for (const std::string& warning : ConfigWarnings(parsed, environ)) LOG(WARNING) << warning;
  AllowManyConnections();
  ServiceNotifier notifier(ProcessEnvironment("NOTIFY_SOCKET").value_or(""));
  options.on_not_ready = [&notifier](const std::string& reason) { notifier.Status(reason); };
  options.config = config;
  options.join_timeout = absl::InfiniteDuration();
  options.on_fatal = ExitOnFatal;
  NodeRuntime runtime(std::move(options), app, [&stop] { return stop.Progress(); });
  FitAllocatorToMemory(runtime.resources().memory_bytes);
  if (const absl::Status opened = runtime.Open(parsed, app); !opened.ok()) {
    return Fail(opened, NeedsInit(opened) ? kExitUsage : kExitFailed);
  }
  Print(StartupNotes(config, runtime));
  Log().NameActors([&system = runtime.node().system()](uint64_t id) {
    const std::shared_ptr<LocalCell> actor = system.Find(ActorId{id});
    return actor == nullptr ? "" : actor->label();
  });
  absl::Status started = runtime.AwaitReady();
  if (started.ok()) started = runtime.StartApp();
  const std::string& data_directory = runtime.files().directory->path();
  stop.WatchDeletionsIn(data_directory);
  stop.Defer();
  if (started.ok()) started = runtime.Serve();
  if (!started.ok()) ExitOnFatal(started);
  Print(Banner(config, runtime, app));
  Print("ready\n");
  notifier.Ready(absl::StrCat("node ", config.name, " serves at ", runtime.address()));

  const char* signal = stop.Await([&] {
    stop.WatchDeletionsIn(data_directory);
    notifier.Retry();
    ReportLostLines(runtime.node());
    return !runtime.decommissioned();
  });
  notifier.Stopping();
  ExitInAnyCase(runtime.stop_timeout());
  if (const absl::Status finished = runtime.StopServing(signal != nullptr ? signal : "decommissioned");
      !finished.ok()) {
    if (runtime.DiskHangs()) {
      LOG(ERROR) << finished.message() << "; the disk does not complete its writes";
      Exit(kExitFailed);
    }
    // They waited for other nodes or for workers, which is no failure of this node.
    LOG(WARNING) << finished.message();
  }
  const absl::Status stopped = runtime.StopActors();
  LOG_IF(WARNING, !stopped.ok()) << stopped.message();
  LOG(INFO) << "stopped";
  Exit(absl::IsDataLoss(stopped) ? kExitFailed : 0);
}

int RunInit(const NodeConfig& config) {
  if (config.log_format == "json") Log().UseJson(config.name);
  const absl::StatusOr<std::string> cluster = InitCluster(config);
  if (!cluster.ok())
    return Fail(cluster.status(), absl::IsInvalidArgument(cluster.status()) ? kExitUsage : kExitFailed);
  Print(absl::StrCat("created cluster ", *cluster, " in ", Harmless(config.data_dir), "\n  start node ", config.name,
                     " with the same flags, without init\n"));
  return 0;
}

// The node's help, under the name of the program if that has actors or flags of its own.
std::string ProgramHelp(const std::string& path, const App& app) {
  const std::string own = AppHelp(app);
  std::string node(NodeHelp());
  if (own.empty()) return node;
  return absl::StrReplaceAll(node, {{"troupe-node", Harmless(path.substr(path.rfind('/') + 1))}}) + own;
}

}  // namespace

int NodeMain(int argc, char** argv, App app, NodeOptions options) {
  if (argc > 1 && argv[1] == std::string("recover")) return RunRecoverCommand({argv + 2, argv + argc}, kLegacyShards);
  const bool init = argc > 1 && argv[1] == std::string("init");
  // Taken before the flags overwrite their defaults.
  const std::string help = ProgramHelp(argv[0], app);
  const std::vector<std::string> all_args(argv + (init ? 2 : 1), argv + argc);
  const absl::StatusOr<std::vector<std::string>> args = TakeAppFlags(app, all_args);
  if (!args.ok()) return FailUsage(args.status(), all_args);
  const absl::StatusOr<ParsedConfig> parsed = ParseNodeConfig(*args, ProcessEnvironment, ReadWholeFile);
  if (!parsed.ok()) return FailUsage(parsed.status(), *args);
  switch (parsed->action) {
    case ParsedConfig::Action::kHelp:
      std::cout << help;
      return 0;
    case ParsedConfig::Action::kClusterHelp:
      std::cout << NodeClusterHelp();
      return 0;
    case ParsedConfig::Action::kSecurityHelp:
      std::cout << NodeSecurityHelp();
      return 0;
    case ParsedConfig::Action::kTracingHelp:
      std::cout << NodeTracingHelp();
      return 0;
    case ParsedConfig::Action::kTuningHelp:
      std::cout << NodeTuningHelp();
      return 0;
    case ParsedConfig::Action::kVersion:
      std::cout << VersionLine("troupe-node") << "\n";
      return 0;
    case ParsedConfig::Action::kPrintConfig:
      for (const std::string& text : ConfigWarnings(*parsed, environ)) std::cerr << "warning: " << text << "\n";
      std::cout << PrintNodeConfig(*parsed);
      return 0;
    case ParsedConfig::Action::kRun:
      break;
  }
  return init ? RunInit(parsed->config) : RunUntilSignal(*parsed, app, std::move(options));
}

void TuneGrpc() {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  // By default the threads of all lanes take turns at one epoll set, and wake each other for every message. With poll,
  // each waits for its own sockets.
  setenv("GRPC_POLL_STRATEGY", "poll", /*overwrite=*/0);
}

}  // namespace troupe
