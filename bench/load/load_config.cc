#include "bench/load/load_config.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "server/config/node_config.h"
#include "support/text.h"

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
--durable=false       load virtual actors that count in memory, without commits; only on temporary nodes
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

bool SetProfile(const std::string& value, LoadTestConfig& config) {
  const auto found = std::ranges::find(kProfiles, value);
  if (found == kProfiles.end()) return false;
  config.profile = value;
  config.actors = kProfileActors[found - kProfiles.begin()];
  return true;
}

bool SetMode(const std::string& value, LoadMode& mode) {
  const auto found = std::ranges::find(kModes, value);
  mode = static_cast<LoadMode>(found - kModes.begin());
  return found != kModes.end();
}

bool SetDuration(const std::string& value, absl::Duration& duration) {
  const bool parsed = absl::ParseDuration(value, &duration) || absl::ParseDuration(value + "s", &duration);
  return parsed && duration >= absl::Milliseconds(100) && duration <= absl::Hours(24);
}

std::vector<BenchFlag> LoadFlagsOf(LoadTestConfig& config) {
  LoadPlan& plan = config.plan;
  return {
      NumberFlag("--actors", 1, kMaxLoadActors, config.actors),
      NumberFlag("--nodes", 1, kMaxLoadNodes, config.nodes),
      NumberFlag("--workers", 1, kMaxLoadWorkers, plan.workers),
      NumberFlag("--sendpct", 0, 100, plan.tell_percent),
      PathFlag("--html", config.html),
      {"--profile", "small, medium, large or massive", [&](const auto& value) { return SetProfile(value, config); }},
      {"--mode", "mixed, forward or local", [&](const auto& value) { return SetMode(value, config.mode); }},
      {"--durable", "true or false", [&](const auto& value) { return absl::SimpleAtob(value, &config.durable); }},
      {"--duration", "a time from 100ms to 24h, such as 30s",
       [&](const auto& value) { return SetDuration(value, plan.duration); }},
      {"--rate", "calls per second, from 1 to 10000000; leave it out for a closed loop",
       [&](const auto& value) { return absl::SimpleAtod(value, &plan.rate) && plan.rate >= 1 && plan.rate <= 1e7; }},
      {"--memory", absl::StrCat("a size of at least ", NodeConfig::kMinMemory >> 20, "MiB with a unit, such as 1GiB"),
       [&](const auto& value) { return ParseSize(config.memory.assign(value)).value_or(0) >= NodeConfig::kMinMemory; }},
  };
}

absl::Status CheckCombination(const BenchArguments& given, const LoadTestConfig& config) {
  if (given.flags.contains("--actors") && given.flags.contains("--profile")) {
    return absl::InvalidArgumentError("--actors and --profile both set the number of actors: give only one");
  }
  if (!config.endpoint.empty()) {
    if (!config.durable) {
      return absl::InvalidArgumentError(
          "--durable=false: applies to temporary nodes, and --endpoint uses running ones");
    }
    if (given.flags.contains("--memory")) {
      return absl::InvalidArgumentError("--memory: applies to temporary nodes, and --endpoint uses running ones");
    }
    if (!given.flags.contains("--nodes")) return absl::OkStatus();
    return absl::InvalidArgumentError("--nodes starts a cluster, and --endpoint uses a running one: give only one");
  }
  if (!given.CredentialFlag().empty()) return absl::InvalidArgumentError(given.CredentialFlag() + ": needs --endpoint");
  if (config.mode == LoadMode::kForward && config.nodes == 1) {
    return absl::InvalidArgumentError("--mode=forward: needs --nodes=2 or more, since a single node owns every actor");
  }
  return absl::OkStatus();
}

}  // namespace

const std::string& NameOfMode(LoadMode mode) { return kModes[static_cast<size_t>(mode)]; }

absl::StatusOr<LoadTestConfig> ParseLoadConfig(const std::vector<std::string>& args) {
  LoadTestConfig config;
  const absl::StatusOr<BenchArguments> given = ParseFlags(args, LoadFlagsOf(config), config);
  if (!given.ok()) return given.status();
  if (!given->words.empty()) {
    return absl::InvalidArgumentError("load takes only flags, such as --profile=small: " + Quoted(given->words[0]));
  }
  if (absl::Status status = CheckCombination(*given, config); !status.ok()) return status;
  if (given->flags.contains("--actors")) config.profile = "custom";
  if (config.plan.rate > 0 && !given->flags.contains("--workers")) config.plan.workers = kMaxLoadWorkers;
  return config;
}

std::string_view LoadHelp() { return kLoadHelp; }

}  // namespace troupe::bench
