// lock and elect.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/coordination/guarded_command.h"
#include "apps/cli/commands/coordination/held_lock.h"
#include "apps/cli/commands/lease_flag.h"
#include "apps/cli/commands/signal_trap.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/coordination_api.h"
#include "clients/cpp/lease_keeper.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kDefaultLockTtl = absl::Seconds(10);
constexpr absl::Duration kLockCheckInterval = absl::Milliseconds(25);
// After a loss the cluster is probably unreachable, and the lease expires by itself.
constexpr absl::Duration kReleaseTimeoutAfterLoss = absl::Seconds(1);
// An observer checks this often whether anybody still reads its output.
constexpr absl::Duration kObserveWait = absl::Seconds(1);

// What lock and elect were asked for.
struct LockClaim {
  std::string name;
  std::string value;
  bool is_election = false;
  std::vector<std::string> command;
  absl::Duration ttl = kDefaultLockTtl;
  absl::Duration wait = absl::InfiniteDuration();
};

// `fixed` is the number of arguments before the command.
absl::StatusOr<LockClaim> ParseLockClaim(const Invocation& invocation, size_t fixed) {
  const std::vector<Word>& words = invocation.arguments;
  // Without this rule, the command's flags or its name could be taken for ours.
  const bool has_command = invocation.arguments_before_dashes.has_value();
  if (invocation.arguments_before_dashes.value_or(words.size()) != fixed || (has_command && words.size() == fixed)) {
    return absl::InvalidArgumentError(absl::StrCat("give ", fixed == 1 ? "NAME" : "NAME and VALUE",
                                                   ", and then either nothing, or -- and a command"));
  }
  LockClaim claim = {.name = words[0].text};
  if (absl::Status name = CheckLockName(claim.name); !name.ok()) return name;
  for (size_t i = fixed; i < words.size(); ++i) {
    if ((claim.name + words[i].text).find('\0') != std::string::npos) {
      return absl::InvalidArgumentError("a command cannot be given a NUL byte, in NAME or in an argument");
    }
    claim.command.push_back(words[i].text);
  }
  if (invocation.Has("--ttl")) {
    const absl::StatusOr<absl::Duration> ttl = ParseLeaseTtl(invocation.ValuesOf("--ttl").back());
    if (!ttl.ok()) return absl::InvalidArgumentError(absl::StrCat("--ttl: ", ttl.status().message()));
    claim.ttl = *ttl;
  }
  if (invocation.Has("--wait")) {
    const std::string text = invocation.ValuesOf("--wait").back();
    const std::optional<absl::Duration> wait = ParseDurationWithDays(text);
    if (!wait.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--wait: ", Quoted(text, kMaxShownValueBytes), " is not a duration, such as 0, 30s or 5m"));
    }
    claim.wait = *wait;
  }
  return claim;
}

// Tells an operator which process to look for.
std::string HostAndProcessId() {
  char host[256] = "localhost";
  gethostname(host, sizeof(host) - 1);
  return absl::StrCat(host, ":", getpid());
}

void PrintLockHolder(Printer& print, const LockApi::Entry& entry, bool with_value) {
  const std::string lease = FormatLeaseId(entry.lease);
  if (print.format() == Format::kJson) {
    JsonObject json;
    json.Bytes("name", entry.name);
    if (with_value) json.Bytes("value", entry.value);
    print.Line(json.Id("token", entry.token).Bytes("key", entry.key).Text("lease", lease).ToString());
  } else if (print.format() == Format::kTable) {
    print.Line(absl::StrCat(with_value ? "leader " + Quoted(entry.value) : "locked", "   token ", entry.token,
                            "   key ", Escaped(entry.key)));
  } else {
    print.Line(absl::StrCat(with_value ? Escaped(entry.value) + "\t" : "", entry.token, "\t", Escaped(entry.key), "\t",
                            lease));
  }
  print.console().out.flush();
}

// Takes a lock under a lease of its own, holds it, and releases it.
class LockRun {
 public:
  LockRun(CommandCall call, LockClaim claim)
      : print_(call.print),
        api_(*call.coordination),
        settings_(call.invocation.settings),
        claim_(std::move(claim)),
        timeout_(call.invocation.settings.timeout),
        release_timeout_(timeout_),
        // Joining the queue, and leaving it or the release, may each take the timeout.
        trap_(print_.console(), 2 * timeout_ + absl::Seconds(1)) {}

  ExitCode Run() {
    const absl::StatusOr<LockApi::Place> place = api_.locks().Join(claim_.name, claim_.ttl, claim_.value, timeout_);
    if (!place.ok()) return print_.Failed(place.status(), Effect::kReads);
    const ExitCode code = AwaitAndHold(*place);
    if (survivors_) {
      print_.Note("warning: some processes of the command could not be killed; the lock is left to expire");
    } else if (const auto revoked = api_.leases().Revoke(place->lease.id, release_timeout_); !revoked.ok() && !lost_) {
      print_.Note(absl::StrCat("warning: ", Subject(), " was not released, and will expire in ",
                               absl::FormatDuration(claim_.ttl), ": ", FailureText(revoked.status(), Effect::kReads)));
    }
    return code;
  }

 private:
  ExitCode AwaitAndHold(const LockApi::Place& place) {
    std::stop_source cancel;
    const std::stop_callback on_signal(trap_.stop(), [&cancel] { cancel.request_stop(); });
    const LeaseKeeper keeper(api_.leases(), place.lease, [&cancel](const absl::Status&) { cancel.request_stop(); });
    absl::StatusOr<LockApi::Entry> entry = Await(place, cancel.get_token());
    if (trap_.stop().stop_requested()) return trap_.exit_code();
    if (entry.ok()) {
      const HeldLock lock(api_.locks(), *std::move(entry), keeper, place.lease.ttl, timeout_);
      return claim_.command.empty() ? Hold(lock, keeper) : RunUnder(lock);
    }
    if (const absl::Status loss = absl::IsNotFound(entry.status()) ? entry.status() : keeper.status(); !loss.ok()) {
      return Lost(absl::StrCat("lost the place in the queue for ", Subject(), ": ", FailureText(loss, Effect::kReads)));
    }
    if (!absl::IsDeadlineExceeded(entry.status())) return print_.Failed(entry.status(), Effect::kReads);
    return print_.Error("gave up waiting: " + HeldBy(), ExitCode::kNotAcquired);
  }

  absl::StatusOr<LockApi::Entry> Await(const LockApi::Place& place, const std::stop_token& cancel) {
    holder_ = place.holder;
    WaitProgress progress(print_);
    const auto on_wait = [&](const LockApi::Entry& holder, uint32_t ahead) {
      holder_ = holder;
      progress.Show(absl::StrCat("waiting: ", HeldBy(), "; ", ahead, " ahead"));
    };
    return api_.locks().Await(place, {.wait = claim_.wait, .timeout = timeout_, .cancel = cancel, .on_wait = on_wait});
  }

  ExitCode Hold(const HeldLock& lock, const LeaseKeeper& keeper) {
    if (!lock.must_stop()) PrintLockHolder(print_, lock.entry(), claim_.is_election);
    while (!trap_.stop().stop_requested()) {
      if (lock.must_stop()) return Lost(absl::StrCat("lost ", Subject(), ": ", lock.WhyLost()));
      keeper.AwaitLoss(kLockCheckInterval).IgnoreError();
    }
    return trap_.exit_code();
  }

  ExitCode RunUnder(const HeldLock& lock) {
    if (!trap_.StartForwarding()) return trap_.exit_code();
    print_.console().out.flush();
    GuardedCommand command;
    if (const absl::Status started = command.Start(SpecFor(lock.entry()), lock.schedule()); !started.ok()) {
      return print_.Error(std::string(started.message()), ExitCode::kCannotRun);
    }
    std::optional<GuardReport> report;
    while (!(report = command.Await(kLockCheckInterval)).has_value()) {
      for (const int signal : trap_.TakeSignals()) command.Signal(signal);
      if (lock.taken_away()) {
        command.Stop();
      } else {
        command.Reschedule(lock.schedule());
      }
    }
    survivors_ = report->survivors;
    if (!report->stopped) return static_cast<ExitCode>(report->exit_code);
    return Lost(absl::StrCat("lost ", Subject(), " and stopped the command: ", lock.WhyLost()));
  }

  GuardedCommand::Spec SpecFor(const LockApi::Entry& entry) const {
    const Console& console = print_.console();
    // If a script comes from stdin, the command must not consume the rest of it.
    GuardedCommand::Spec spec = {.words = claim_.command,
                                 .environment = console.environment,
                                 .inherit_stdin = console.values != nullptr || isatty(STDIN_FILENO) != 0};
    // The token means something only in the cluster that has the lock, so the command's own calls must go there.
    std::map<std::string, std::string> variables = ConnectionVariables(settings_, std::getenv);
    variables.insert({{"TROUPE_LOCK_NAME", claim_.name},
                      {"TROUPE_LOCK_KEY", entry.key},
                      {"TROUPE_LOCK_TOKEN", absl::StrCat(entry.token)},
                      {"TROUPE_LOCK_LEASE", FormatLeaseId(entry.lease)}});
    for (const auto& [name, value] : variables) {
      const std::string start = name + "=";
      std::erase_if(spec.environment, [&start](const std::string& old) { return old.starts_with(start); });
      spec.environment.push_back(start + value);
    }
    return spec;
  }

  ExitCode Lost(const std::string& message) {
    lost_ = true;
    release_timeout_ = std::min(timeout_, kReleaseTimeoutAfterLoss);
    return print_.Error(message, ExitCode::kLeaseLost);
  }

  std::string Subject() const {
    return (claim_.is_election ? "the leadership of " : "the lock ") + Quoted(claim_.name, kMaxShownValueBytes);
  }

  std::string HeldBy() const {
    const std::string value = holder_.value.empty() ? "" : Quoted(holder_.value, kMaxShownValueBytes) + " with ";
    return absl::StrCat(Subject(), " is held by ", value, "lease ", FormatLeaseId(holder_.lease));
  }

  Printer& print_;
  CoordinationApi& api_;
  const Settings& settings_;
  const LockClaim claim_;
  const absl::Duration timeout_;
  absl::Duration release_timeout_;
  SignalTrap trap_;
  LockApi::Entry holder_;  // the last that was seen while waiting
  bool lost_ = false;
  bool survivors_ = false;
};

ExitCode ObserveElection(CommandCall call) {
  const Invocation& invocation = call.invocation;
  if (invocation.arguments.size() > 1 || invocation.Has("--ttl") || invocation.Has("--wait")) {
    return UsageError(call, "--observe takes only NAME and --limit");
  }
  const uint64_t limit = invocation.NumberOf("--limit", 0);
  std::optional<uint64_t> known_token;  // none before the first reply
  bool connected = true;
  for (uint64_t leaders = 0; (limit == 0 || leaders < limit) && !OutputClosed(call.print.console());) {
    const auto state = call.coordination->locks().Observe(invocation.arguments[0].text, known_token.value_or(0),
                                                          known_token ? kObserveWait : absl::ZeroDuration(),
                                                          invocation.settings.timeout);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (!state.ok()) {
      const bool passes = absl::IsUnavailable(state.status()) || absl::IsDeadlineExceeded(state.status()) ||
                          absl::IsResourceExhausted(state.status()) || absl::IsUnknown(state.status());
      if (!passes || !known_token.has_value()) return call.print.Failed(state.status(), Effect::kReads);
      if (connected) call.print.Note("reconnecting: " + FailureText(state.status(), Effect::kReads));
      connected = false;
      OutputClosed(call.print.console(), kObserveWait);
      continue;
    }
    if (!std::exchange(connected, true)) call.print.Note("reconnected");
    const uint64_t token = state->holder.has_value() ? state->holder->token : 0;
    if (std::exchange(known_token, token) == token) continue;
    if (state->holder.has_value()) {
      PrintLockHolder(call.print, *state->holder, /*with_value=*/true);
      ++leaders;
    } else {
      call.print.Note("no leader");
    }
  }
  return ExitCode::kDone;
}

constexpr Argument kLockNameArgument = {.name = "NAME", .kind = Argument::Kind::kBytes};
constexpr Argument kLockCommandArgument = {
    .name = "COMMAND", .kind = Argument::Kind::kBytes, .optional = true, .repeated = true};
constexpr Flag kLockTtlFlag = {"--ttl", "TIME",
                               "the lease's TTL: how long a crashed holder blocks the others (default 10s)"};
constexpr Flag kLockWaitFlag = {"--wait", "TIME",
                                "give up after this time and exit with 124; 0 to try once (default: no limit)"};

}  // namespace

static ExitCode RunLock(CommandCall call) {
  absl::StatusOr<LockClaim> claim = ParseLockClaim(call.invocation, 1);
  if (!claim.ok()) return UsageError(call, claim.status().message());
  claim->value = call.invocation.Has("--value") ? call.invocation.ValuesOf("--value").back() : HostAndProcessId();
  return LockRun(call, *std::move(claim)).Run();
}

Command DefineLock() {
  return {.name = "lock",
          .run = RunLock,
          .usage = "NAME [--FLAG...] [-- COMMAND...]",
          .arguments = {kLockNameArgument, kLockCommandArgument},
          .flags = {kLockTtlFlag,
                    kLockWaitFlag,
                    {"--value", "TEXT", "what waiters and the console show as the holder (default HOST:PID)"}},
          .summary = "run a command under a lock, or hold the lock until Ctrl-C",
          .details =
              "Waiters get the lock in the order of their arrival.\n\n"
              "COMMAND runs without a shell. It finds the fencing token in TROUPE_LOCK_TOKEN, and also gets\n"
              "TROUPE_LOCK_KEY, TROUPE_LOCK_LEASE and TROUPE_LOCK_NAME. The flags for endpoints and\n"
              "credentials become their variables, so that the command reaches the same cluster.\n\n"
              "troupe passes signals on to the command, and exits with the command's exit code. Processes that\n"
              "the command leaves running are stopped before the lock is released.\n\n"
              "If the lock is lost, or its lease is not renewed in time, the command and its children get\n"
              "SIGTERM and then SIGKILL, and the exit code is 125.",
          .examples = "lock backup -- ./backup.sh --full\nlock cron/report --wait=0 -- make report",
          .passes_exit_code = true};
}

static ExitCode RunElect(CommandCall call) {
  if (call.invocation.Has("--observe")) return ObserveElection(call);
  if (call.invocation.Has("--limit")) return UsageError(call, "--limit needs --observe");
  absl::StatusOr<LockClaim> claim = ParseLockClaim(call.invocation, 2);
  if (!claim.ok()) return UsageError(call, claim.status().message());
  auto [value, code] = ValueOf(call, call.invocation.arguments[1]);
  if (code != ExitCode::kDone) return code;
  claim->value = std::move(value);
  claim->is_election = true;
  return LockRun(call, *std::move(claim)).Run();
}

Command DefineElect() {
  return {.name = "elect",
          .run = RunElect,
          .usage = "NAME [VALUE] [--FLAG...] [-- COMMAND...]",
          .arguments = {kLockNameArgument,
                        {.name = "VALUE", .kind = Argument::Kind::kValue, .optional = true},
                        kLockCommandArgument},
          .flags = {kLockTtlFlag,
                    kLockWaitFlag,
                    {"--observe", "", "print the leader and each later one, instead of campaigning"},
                    {"--limit", "N", "with --observe, exit after N leaders", Argument::Kind::kNumber}},
          .summary = "campaign for leadership with VALUE, or observe the leader",
          .details =
              "An election is a lock whose holder publishes VALUE, such as its address. The leader stays until\n"
              "Ctrl-C, or until COMMAND exits. Signals, variables and exit codes are those of lock.",
          .examples = "elect scheduler host1:8080 -- ./scheduler\nelect scheduler --observe",
          .passes_exit_code = true};
}

}  // namespace troupe
