#include <unistd.h>

#include <array>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/cluster/benchmarks.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"

namespace troupe {
namespace {

constexpr int kStreamedCallers = 64;
// The machine's speed drifts within seconds, so each run alternates between the clusters this many times.
constexpr int kRoundsPerRun = 4;
constexpr absl::Duration kTokenTimeout = absl::Seconds(30);

absl::StatusOr<std::string> RunCli(std::vector<std::string> arguments, const std::string& directory) {
  arguments.insert(arguments.begin(), ProgramBesideThis("troupe"));
  return NodeProcess::RunToEnd(std::move(arguments), directory + "/troupe.log");
}

// Returns the token of a new user who may read and write the benchmark's keys, and nothing else.
absl::StatusOr<std::string> CreateUser(const std::string& endpoint, const ClientOptions& admin,
                                       const std::string& directory) {
  const std::vector<std::vector<std::string>> commands = {
      {"auth", "role", "add", "bench", "--read=bench:", "--write=bench:"},
      {"auth", "user", "add", "bench", "--role=bench"},
      {"auth", "token", "create", "bench"}};
  absl::StatusOr<std::string> output;
  for (std::vector<std::string> command : commands) {
    command.insert(command.end(), {"--endpoint=" + endpoint, "--tls-ca=" + admin.tls_ca, "--tls-cert=" + admin.tls_cert,
                                   "--tls-key=" + admin.tls_key});
    output = RunCli(std::move(command), directory);
    if (!output.ok()) return output;
  }
  return std::string(absl::StripAsciiWhitespace(*output));
}

// Waits until every node knows the token, which also shows that it enforces the role.
absl::Status AwaitDenials(const std::vector<std::string>& endpoints, const ClientOptions& user,
                          const std::atomic<bool>& stop) {
  const absl::Time deadline = absl::Now() + kTokenTimeout;
  for (const std::string& endpoint : endpoints) {
    while (true) {
      const absl::Status status = Client({endpoint}, user).List({.prefix = "other:"}, kTokenTimeout).status();
      if (absl::IsPermissionDenied(status)) break;
      if (stop || absl::Now() > deadline) {
        return absl::UnavailableError(
            absl::StrCat(endpoint, " should deny a read outside the role's prefix, but says ", status.ToString()));
      }
      absl::SleepFor(absl::Milliseconds(50));
    }
  }
  return absl::OkStatus();
}

struct LoadedCluster {
  const char* name;
  TroupeCluster& cluster;
  ClientLoad load;
};

// One cluster's sums over the rounds of a run.
struct RoundTotals {
  double per_second() const { return requests / seconds; }
  double cpu_micros() const { return (node_cpu_seconds + client_cpu_seconds) / requests * 1e6; }

  double requests = 0;
  double seconds = 0;
  double node_cpu_seconds = 0;
  double client_cpu_seconds = 0;
};

absl::Status RunRound(LoadedCluster& side, CallKind call, absl::Duration duration, RoundTotals& totals) {
  const double nodes_before = side.cluster.Sum(CpuSeconds), client_before = CpuSeconds(getpid());
  const LoadResult result = side.load.Run(call, kStreamedCallers, duration);
  totals.node_cpu_seconds += side.cluster.Sum(CpuSeconds) - nodes_before;
  totals.client_cpu_seconds += CpuSeconds(getpid()) - client_before;
  totals.requests += static_cast<double>(result.latency.count());
  totals.seconds += result.seconds;
  if (result.failed == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(result.failed, " requests to the ", side.name,
                                             " cluster failed; the first: ", result.first_failure));
}

// `sides` are the plaintext cluster and the secure one.
absl::Status CompareOnce(std::array<LoadedCluster, 2>& sides, CallKind call, absl::Duration duration,
                         Results& results) {
  std::array<RoundTotals, 2> totals;
  for (size_t round = 0; round < kRoundsPerRun; ++round) {
    for (const size_t i : {round % 2, 1 - round % 2}) {
      if (absl::Status ran = RunRound(sides[i], call, duration / kRoundsPerRun, totals[i]); !ran.ok()) return ran;
    }
  }
  const std::string name = call == CallKind::kSet ? "tls.set." : "tls.get.";
  for (size_t i = 0; i < sides.size(); ++i) {
    const std::string prefix = name + sides[i].name;
    results.Add(prefix + ".per_s", totals[i].per_second(), "ops/s");
    results.Add(prefix + ".node_cpu_us", totals[i].node_cpu_seconds / totals[i].requests * 1e6, "us");
    results.Add(prefix + ".client_cpu_us", totals[i].client_cpu_seconds / totals[i].requests * 1e6, "us");
  }
  results.Add(name + "ratio", totals[1].per_second() / totals[0].per_second(), "1");
  results.Add(name + "cpu.ratio", totals[1].cpu_micros() / totals[0].cpu_micros(), "1");
  return absl::OkStatus();
}

absl::Status Compare(std::array<LoadedCluster, 2>& sides, const BenchRun& run) {
  for (LoadedCluster& side : sides) {
    if (absl::Status filled = side.load.Fill(kPlainKeys); !filled.ok()) return filled;
  }
  for (const CallKind call : {CallKind::kGet, CallKind::kSet}) {
    for (LoadedCluster& side : sides) side.load.Run(call, kStreamedCallers, run.config.seconds / 2);  // warms up
    for (int i = 0; i < run.config.runs && !run.stop; ++i) {
      if (absl::Status ran = CompareOnce(sides, call, run.config.seconds, run.results); !ran.ok()) return ran;
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureTls(const BenchRun& run) {
  const std::string certs = run.directory + "/certs/", ca = certs + "ca.crt";
  if (const auto made = RunCli({"certs", certs, "s1", "s2", "s3"}, run.directory); !made.ok()) return made.status();
  const ClientOptions admin{.tls_ca = ca, .tls_cert = certs + "admin.crt", .tls_key = certs + "admin.key"};
  const std::vector<std::string> tls_flags = {"--tls-ca=" + ca, "--tls-cert=" + certs + "{name}.crt",
                                              "--tls-key=" + certs + "{name}.key"};
  TroupeCluster plaintext(run);
  TroupeCluster secure(run, {.name_prefix = "s", .flags = tls_flags, .admin = admin});
  for (TroupeCluster* cluster : {&plaintext, &secure}) {
    if (absl::Status started = cluster->StartBalanced(); !started.ok()) return started;
  }
  const absl::StatusOr<std::string> token = CreateUser(secure.endpoint(0), admin, run.directory);
  if (!token.ok()) return token.status();
  const ClientOptions user{.tls_ca = ca, .token = *token};
  if (absl::Status enforced = AwaitDenials(secure.endpoints(), user, run.stop); !enforced.ok()) return enforced;
  std::array<LoadedCluster, 2> sides = {{{"plaintext", plaintext, ClientLoad(plaintext.endpoints(), run.stop)},
                                         {"secure", secure, ClientLoad(secure.endpoints(), run.stop, user)}}};
  return Compare(sides, run);
}

}  // namespace troupe
