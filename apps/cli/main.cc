#include "apps/cli/main.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "apps/cli/commands/coordination/command_guard.h"
#include "apps/cli/commands/signal_trap.h"
#include "apps/cli/output/console.h"
#include "apps/cli/output/screen.h"
#include "apps/cli/shell/arguments.h"
#include "apps/cli/shell/command_tracer.h"
#include "apps/cli/shell/etcd_hints.h"
#include "apps/cli/shell/line_editor.h"
#include "apps/cli/shell/repl.h"
#include "apps/cli/shell/session.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/auth_client.h"
#include "clients/cpp/client.h"
#include "clients/cpp/internal/calls/keyspace_calls.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "clients/cpp/placement_client.h"
#include "clients/cpp/trace_client.h"
#include "clients/cpp/virtual_actor_client.h"
#include "support/text.h"
#include "support/version.h"

namespace troupe {
namespace {

struct CliClients {
  CliClients(const std::vector<std::string>& endpoints, const ClientOptions& options)
      : keys(endpoints, options),
        actors(endpoints, options),
        placement(endpoints, options),
        auth(endpoints, options),
        virtual_actors(endpoints, options),
        messaging(endpoints, options),
        keyspaces(endpoints, options),
        client_options(options) {}

  void CancelCalls() {
    keys.CancelCalls();
    actors.CancelCalls();
    placement.CancelCalls();
    auth.CancelCalls();
    virtual_actors.CancelCalls();
    messaging.CancelCalls();
    keyspaces.CancelCalls();
  }

  CommandClients With(CommandTracer* tracer) {
    return {keys, actors, placement, &auth, &keys, &virtual_actors, tracer, &messaging, &keyspaces, &client_options};
  }

  Client keys;
  ActorClient actors;
  PlacementClient placement;
  AuthClient auth;
  VirtualActorClient virtual_actors;
  MessagingClient messaging;
  KeyspaceCalls keyspaces;
  const ClientOptions client_options;
};

// The clients of the whole session, and those of a command with --trace. A client's traceparent never changes.
class SessionClients final : public CommandTracer {
 public:
  SessionClients(const std::vector<std::string>& endpoints, const ClientOptions& options)
      : endpoints_(endpoints), options_(options), usual_(endpoints, options), traces_(endpoints, options) {}

  CommandClients usual() { return usual_.With(this); }

  ExitCode WithTraceparent(const std::string& traceparent, CommandCall call,
                           const std::function<ExitCode(CommandCall)>& run) override {
    ClientOptions options = options_;
    options.traceparent = traceparent;
    CliClients traced(endpoints_, options);
    SetTraced(&traced);
    const ExitCode code = run({traced.With(this), call.invocation, call.print});
    SetTraced(nullptr);
    return code;
  }

  absl::StatusOr<tracing::v1::GetTraceResponse> GetTrace(const std::string& id, absl::Duration timeout) override {
    return traces_.GetTrace(id, timeout);
  }

  // May be called from any thread.
  void CancelCalls() {
    usual_.CancelCalls();
    traces_.CancelCalls();
    const MutexLock lock(mutex_);
    if (traced_ != nullptr) traced_->CancelCalls();
  }

 private:
  void SetTraced(CliClients* clients) {
    const MutexLock lock(mutex_);
    traced_ = clients;
  }

  const std::vector<std::string> endpoints_;
  const ClientOptions options_;
  CliClients usual_;
  TraceClient traces_;
  Mutex mutex_;
  CliClients* traced_ TROUPE_GUARDED_BY(mutex_) = nullptr;
};

// Handles Ctrl-C while a command runs: at the prompt it ends the command, elsewhere the program, at once. A thread
// waits for the signal, since a signal handler may not end a call. This thread must start before any other, so that all
// others leave the signal to it, and lasts as long as the process.
class Interrupts {
 public:
  explicit Interrupts(Console& console) : console_(console) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    std::thread([this, signals] {
      while (true) {
        siginfo_t signal;
        if (sigwaitinfo(&signals, &signal) != SIGINT || SignalTrap::Offer(signal)) continue;
        SessionClients* const clients = at_prompt_.load();
        if (clients == nullptr) {
          Screen::GiveBack();
          if (const char* const note = console_.interrupt_note) dprintf(STDERR_FILENO, "\n%s\n", note);
          _exit(static_cast<int>(ExitCode::kInterrupted));
        }
        console_.interrupted = true;
        clients->CancelCalls();
      }
    }).detach();
  }

  void EndCallsOf(SessionClients& clients) { at_prompt_.store(&clients); }
  // Must be called before the clients are destroyed. From then on Ctrl-C ends the program.
  void EndTheProgram() { at_prompt_.store(nullptr); }

 private:
  Console& console_;
  std::atomic<SessionClients*> at_prompt_{nullptr};
};

ExitCode Prompt(Session& session, SessionClients& clients, Interrupts& interrupts) {
  interrupts.EndCallsOf(clients);
  const std::unique_ptr<LineEditor> editor = NewLibeditEditor(HistoryFile(std::getenv));
  RunRepl(session, *editor);
  interrupts.EndTheProgram();
  return ExitCode::kDone;
}

bool NeedsCluster(const Invocation& invocation) {
  if (invocation.settings.help) return false;
  if (invocation.command == nullptr) return true;
  if (invocation.Has("--backup")) return false;
  return invocation.subcommand ? invocation.subcommand->needs_cluster : invocation.command->needs_cluster;
}

ExitCode Main(const Statement& words, std::vector<std::string> environment) {
  // These two are leaked on purpose, since the thread may outlive main.
  Console& console = *new Console{.out = std::cout, .err = std::cerr, .environment = std::move(environment)};
  Interrupts& interrupts = *new Interrupts(console);
  console.color_out = ColorByDefault(std::getenv, isatty(STDOUT_FILENO));
  console.color_err = ColorByDefault(std::getenv, isatty(STDERR_FILENO));
  console.progress = isatty(STDERR_FILENO) != 0;
  console.out_is_terminal = isatty(STDOUT_FILENO) != 0;

  const absl::StatusOr<Settings> settings = SettingsFromEnvironment(std::getenv, isatty(STDOUT_FILENO));
  // The clients would read it too, and so undo an empty --tls-ca. Child processes get Console::environment.
  unsetenv("TROUPE_TLS_CA");
  const absl::StatusOr<Invocation> invocation =
      settings.ok() ? ParseArguments(words, *settings, Source::kShell) : settings.status();
  if (!invocation.ok()) {
    return Printer(console, Settings(), "").Error(WithEtcdHint(invocation.status(), words), ExitCode::kUsage);
  }
  if (invocation->settings.version) {
    std::cout << VersionLine("troupe") << std::endl;
    return ExitCode::kDone;
  }

  const Settings& chosen = invocation->settings;
  const bool one_command = invocation->command != nullptr || chosen.help;
  const bool commands_on_stdin = !one_command && !chosen.commands.has_value();
  if (!commands_on_stdin) console.values = &std::cin;
  absl::StatusOr<ClientOptions> options =
      LoadCredentials(NeedsCluster(*invocation) ? chosen.credentials : Credentials());
  if (!options.ok()) {
    return Printer(console, chosen, "").Error(Harmless(std::string(options.status().message())), ExitCode::kUsage);
  }
  options->endpoints_only = chosen.endpoints_only;
  options->ordered_endpoints = true;
  SessionClients clients(chosen.endpoints, *options);
  Session session(clients.usual(), console, chosen);
  if (one_command) return session.Execute(*invocation);
  if (chosen.commands.has_value()) return session.ExecuteText(*chosen.commands);
  if (isatty(STDIN_FILENO)) return Prompt(session, clients, interrupts);
  return session.ExecuteScript(std::cin);
}

}  // namespace

int CliMain(int argc, char** argv) {
  if (argc > 0 && std::string_view(argv[0]) == kCommandGuardName) return CommandGuardMain(argc, argv);
  std::ios::sync_with_stdio(false);
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) environment.emplace_back(*variable);
  // The errors of the calls tell the user what gRPC would log.
  setenv("GRPC_VERBOSITY", "NONE", /*overwrite=*/0);
  Statement words;
  for (int i = 1; i < argc; ++i) words.push_back({argv[i], /*literal=*/false});
  return static_cast<int>(Main(words, std::move(environment)));
}

}  // namespace troupe
