// troupe-bench measures what the product does in a second on this machine, beside the floors that it stands on.
#include <signal.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "bench/actors/actors_benchmark.h"
#include "bench/actors/remote_benchmark.h"
#include "bench/actors/virtual_benchmark.h"
#include "bench/cluster/benchmarks.h"
#include "bench/cluster/raft_benchmark.h"
#include "bench/harness/bench_run.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_driver.h"
#include "bench/kv/cluster_benchmark.h"
#include "bench/kv/etcd_benchmark.h"
#include "bench/kv/kv_benchmark.h"
#include "bench/load/load_config.h"
#include "bench/load/load_tester.h"

namespace troupe {
namespace {

constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;
constexpr int kExitInterrupted = 130;

std::atomic<bool> stop = false;

// Unwinds on a signal, so that a benchmark that ends early leaves no node and no directory behind.
void StopOnSignals() {
  struct sigaction action = {};
  action.sa_handler = [](int) { stop = true; };
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) sigaction(number, &action, nullptr);
  signal(SIGPIPE, SIG_IGN);
}

// Prints the report, and returns the number of calls that failed.
absl::StatusOr<uint64_t> RunBenchmark(const BenchConfig& config) {
  const auto benchmark = config.suite == BenchSuite::kActors       ? RunActorsBenchmark
                         : config.suite == BenchSuite::kRemote     ? RunRemoteBenchmark
                         : config.suite == BenchSuite::kScale      ? RunScaleBenchmark
                         : config.suite == BenchSuite::kProduction ? RunProductionBenchmark
                         : config.suite == BenchSuite::kVirtual    ? bench::RunVirtualBenchmark
                         : config.suite == BenchSuite::kRaft       ? RunRaftBenchmark
                         : config.suite == BenchSuite::kEtcd       ? RunEtcdBenchmark
                         : config.nodes > 1                        ? RunClusterBenchmark
                                                                   : RunKvBenchmark;
  LiveReport report({.machine = DescribeMachine(), .runs = config.runs, .seconds = config.seconds}, config.json,
                    std::cout);
  Results results(report);
  const absl::Status status = benchmark({config, stop, report, results});
  if (status.ok()) results.Flush();
  report.Finish(/*complete=*/status.ok());
  if (!status.ok()) return status;
  return report.report().errors;
}

// Prints the error, if there is one.
int ExitCodeOf(const absl::Status& status) {
  if (!status.ok()) {
    std::cerr << "error: " << status.message() << "\n";
    if (absl::IsInvalidArgument(status)) return kExitUsage;
    return absl::IsCancelled(status) ? kExitInterrupted : kExitFailed;
  }
  if (std::cout.good()) return 0;
  std::cerr << "error: the results could not be written to stdout\n";
  return kExitFailed;
}

int LoadMain(const std::vector<std::string>& args) {
  const absl::StatusOr<bench::LoadTestConfig> config = bench::ParseLoadConfig(args);
  if (!config.ok()) return ExitCodeOf(config.status());
  if (config->help) {
    std::cout << bench::LoadHelp();
    return 0;
  }
  return ExitCodeOf(bench::RunLoadTester(*config, stop));
}

int Main(const std::vector<std::string>& args) {
  setenv("GRPC_VERBOSITY", "NONE", /*overwrite=*/0);
  StopOnSignals();
  if (!args.empty() && args.front() == "load") return LoadMain({args.begin() + 1, args.end()});
  if (!args.empty() && args.front() == "client") {
    return ExitCodeOf(bench::RunClientDriver({args.begin() + 1, args.end()}, stop));
  }
  const absl::StatusOr<BenchConfig> config = ParseBenchConfig(args);
  if (!config.ok()) return ExitCodeOf(config.status());
  if (config->help) {
    std::cout << BenchHelp();
    return 0;
  }
  const absl::StatusOr<uint64_t> failed_calls = RunBenchmark(*config);
  return failed_calls.value_or(0) == 0 ? ExitCodeOf(failed_calls.status()) : kExitFailed;
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) { return troupe::Main(std::vector<std::string>(argv + 1, argv + argc)); }
