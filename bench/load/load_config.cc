#include "bench/load/load_config.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <set>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "bench/harness/bench_flags.h"
#include "server/config/node_config.h"

namespace troupe::bench {
namespace {

constexpr std::string_view kLoadHelp =
    R"(troupe-bench load                                  load 1,000 actors on three temporary nodes for 10 s
troupe-bench load --profile=large --duration=2m --html=report.html
troupe-bench load --endpoint=127.0.0.1:7101 --rate=2000 --json

Each call adds 1 to a random actor of the built-in durable type `counter`. The test activates all actors first. At the
end, it checks that up to 1,000 of them hold what was acknowledged. Progress goes to stderr, and results to stdout.

--profile=NAME        small, medium, large or massive: 1,000, 10,000, 100,000 or a million actors (default small)
--actors=N            instead, this many actors, 1 to 10000000
--mode=NAME           which node gets a call: mixed (any), forward (one that does not own the actor) or local (its
                      owner) (default mixed)
--nodes=N             start this many temporary nodes, 1 to 16 (default 3)
--memory=SIZE         the memory budget of each of them, such as 1GiB (default: each plans for the whole machine)
--endpoint=HOST:PORT  instead, load all nodes of the cluster that this one belongs to. The test uses new counters,
                      counter:load-RANDOM-N, and deletes them at the end
--duration=TIME       such as 30s or 5m; a plain number is seconds (default 10s)
--workers=N           calls in flight, 1 to 1000 (default 64; with --rate, 1000)
--sendpct=N           the percentage of calls that are tells; the others are asks (default 0)
--rate=N              open loop: schedule N calls a second, and measure latency from each call's scheduled time
--json                print one JSON object instead of the summary
--html=FILE           also write a report with charts, as one self-contained file
--tls-ca=FILE --tls-cert=FILE --tls-key=FILE --token-file=FILE
                      with --endpoint: as for troupe; the role needs --monitor --call=counter:load-
--help

Exit codes: 0 success, 1 a call or the check failed, 2 usage error, 130 interrupted.
)";

constexpr int kMaxLoadNodes = 16;
constexpr int kMaxLoadActors = 10'000'000;
const std::vector<std::string> kProfiles = {"small", "medium", "large", "massive"};
constexpr std::array<uint32_t, 4> kProfileActors = {1000, 10'000, 100'000, 1'000'000};
const std::vector<std::string> kModes = {"mixed", "forward", "local"};  // in the order of LoadMode
const std::vector<std::string> kLoadFlags = {
    "--profile", "--mode",   "--nodes",    "--endpoint", "--duration",   "--workers", "--sendpct", "--rate",  "--json",
    "--html",    "--tls-ca", "--tls-cert", "--tls-key",  "--token-file", "--help",    "--actors",  "--memory"};

absl::Status SetProfile(const std::string& value, LoadTestConfig& config) {
  const auto found = std::ranges::find(kProfiles, value);
  if (found == kProfiles.end()) return WrongValue("--profile", value, "small, medium, large or massive");
  config.profile = value;
  config.actors = kProfileActors[found - kProfiles.begin()];
  return absl::OkStatus();
}

absl::Status SetActors(const std::string& value, LoadTestConfig& config) {
  int actors = 0;
  if (absl::Status set = SetNumber("--actors", value, 1, kMaxLoadActors, actors); !set.ok()) return set;
  config.profile = "custom";
  config.actors = static_cast<uint32_t>(actors);
  return absl::OkStatus();
}

absl::Status SetMemory(const std::string& value, std::string& memory) {
  memory = value;
  if (ParseSize(value).value_or(0) >= NodeConfig::kMinMemory) return absl::OkStatus();
  return WrongValue("--memory", value,
                    absl::StrCat("a size of at least ", NodeConfig::kMinMemory >> 20, "MiB with a unit, such as 1GiB"));
}

absl::Status SetMode(const std::string& value, LoadMode& mode) {
  const auto found = std::ranges::find(kModes, value);
  if (found == kModes.end()) return WrongValue("--mode", value, "mixed, forward or local");
  mode = static_cast<LoadMode>(found - kModes.begin());
  return absl::OkStatus();
}

absl::Status SetDuration(const std::string& value, absl::Duration& duration) {
  const bool parsed = absl::ParseDuration(value, &duration) || absl::ParseDuration(value + "s", &duration);
  if (parsed && duration >= absl::Milliseconds(100) && duration <= absl::Hours(24)) return absl::OkStatus();
  return WrongValue("--duration", value, "a time from 100ms to 24h, such as 30s");
}

absl::Status SetRate(const std::string& value, double& rate) {
  if (absl::SimpleAtod(value, &rate) && rate >= 1 && rate <= 1e7) return absl::OkStatus();
  return WrongValue("--rate", value, "calls per second, from 1 to 10000000; leave it out for a closed loop");
}

absl::Status SetLoadFlag(const std::string& flag, const std::string& value, LoadTestConfig& config) {
  if (flag == "--profile") return SetProfile(value, config);
  if (flag == "--actors") return SetActors(value, config);
  if (flag == "--memory") return SetMemory(value, config.memory);
  if (flag == "--mode") return SetMode(value, config.mode);
  if (flag == "--nodes") return SetNumber(flag, value, 1, kMaxLoadNodes, config.nodes);
  if (flag == "--endpoint") return SetEndpoint(value, config.endpoint);
  if (flag == "--duration") return SetDuration(value, config.plan.duration);
  if (flag == "--workers") return SetNumber(flag, value, 1, kMaxLoadWorkers, config.plan.workers);
  if (flag == "--sendpct") return SetNumber(flag, value, 0, 100, config.plan.tell_percent);
  if (flag == "--rate") return SetRate(value, config.plan.rate);
  std::string* const file = CredentialFile(flag, config);
  return SetPath(flag, value, file != nullptr ? *file : config.html);
}

absl::Status CheckCombination(const std::set<std::string>& given, LoadTestConfig& config) {
  if (given.contains("--actors") && given.contains("--profile")) {
    return absl::InvalidArgumentError("--actors and --profile both set the number of actors: give only one");
  }
  if (!config.endpoint.empty()) {
    if (given.contains("--memory")) {
      return absl::InvalidArgumentError("--memory: applies to temporary nodes, and --endpoint uses running ones");
    }
    if (!given.contains("--nodes")) return absl::OkStatus();
    return absl::InvalidArgumentError("--nodes starts a cluster, and --endpoint uses a running one: give only one");
  }
  for (const std::string& flag : given) {
    if (CredentialFile(flag, config) != nullptr) return absl::InvalidArgumentError(flag + ": needs --endpoint");
  }
  if (config.mode == LoadMode::kForward && config.nodes == 1) {
    return absl::InvalidArgumentError("--mode=forward: needs --nodes=2 or more, since a single node owns every actor");
  }
  return absl::OkStatus();
}

}  // namespace

const std::string& NameOfMode(LoadMode mode) { return kModes[static_cast<size_t>(mode)]; }

absl::StatusOr<LoadTestConfig> ParseLoadConfig(const std::vector<std::string>& args) {
  LoadTestConfig config;
  std::set<std::string> given;
  for (size_t i = 0; i < args.size(); ++i) {
    if (!args[i].starts_with('-')) {
      return absl::InvalidArgumentError(
          absl::StrCat("load takes only flags, such as --profile=small: ", Quoted(args[i])));
    }
    const std::string flag = args[i] == "-h" ? "--help" : args[i].substr(0, args[i].find('='));
    if (std::ranges::count(kLoadFlags, flag) == 0) return Unknown("flag", flag, kLoadFlags);
    given.insert(flag);
    if (flag == "--json" || flag == "--help") {
      if (args[i].find('=') != std::string::npos) return absl::InvalidArgumentError(flag + " takes no value");
      (flag == "--json" ? config.json : config.help) = true;
      continue;
    }
    const absl::StatusOr<std::string> value = TakeValue(args, i);
    if (!value.ok()) return value.status();
    if (absl::Status set = SetLoadFlag(flag, *value, config); !set.ok()) return set;
  }
  if (absl::Status status = CheckCombination(given, config); !status.ok()) return status;
  if (config.plan.rate > 0 && !given.contains("--workers")) config.plan.workers = kMaxLoadWorkers;
  return config;
}

std::string_view LoadHelp() { return kLoadHelp; }

}  // namespace troupe::bench
