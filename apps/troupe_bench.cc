// troupe-bench measures what the product does in a second on this machine, beside the floors that it stands on.
#include <signal.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "apps/bench/actors_benchmark.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/cluster_benchmark.h"
#include "apps/bench/kv_benchmark.h"
#include "apps/bench/live_report.h"
#include "apps/bench/machine.h"
#include "apps/bench/production_benchmark.h"
#include "apps/bench/raft_benchmark.h"
#include "apps/bench/remote_benchmark.h"
#include "apps/bench/report.h"
#include "apps/bench/scale_benchmark.h"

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
  if (config.suite == BenchSuite::kKv) {
    LiveReport live({.machine = DescribeMachine(), .runs = config.runs, .seconds = config.seconds}, config.json,
                    std::cout);
    const absl::Status status = (config.nodes > 1 ? RunClusterBenchmark : RunKvBenchmark)(config, stop, live);
    live.Finish(/*complete=*/status.ok());
    if (!status.ok()) return status;
    return live.report().errors;
  }
  // These suites interleave their runs, so no median is known before the end.
  const auto run = config.suite == BenchSuite::kActors       ? RunActorsBenchmark
                   : config.suite == BenchSuite::kRemote     ? RunRemoteBenchmark
                   : config.suite == BenchSuite::kScale      ? RunScaleBenchmark
                   : config.suite == BenchSuite::kProduction ? RunProductionBenchmark
                                                             : RunRaftBenchmark;
  const absl::StatusOr<Report> report = run(config, stop);
  if (!report.ok()) return report.status();
  std::cout << (config.json ? ToJsonLines(*report) : ToTable(*report)) << std::flush;
  return report->errors;
}

int Main(const std::vector<std::string>& args) {
  absl::StatusOr<BenchConfig> config = ParseBenchConfig(args);
  if (!config.ok()) {
    std::cerr << "error: " << config.status().message() << "\n";
    return kExitUsage;
  }
  if (config->help) {
    std::cout << BenchHelp();
    return 0;
  }
  setenv("GRPC_VERBOSITY", "NONE", /*overwrite=*/0);
  StopOnSignals();
  const absl::StatusOr<uint64_t> failed_calls = RunBenchmark(*config);
  if (!failed_calls.ok()) {
    std::cerr << "error: " << failed_calls.status().message() << "\n";
    if (absl::IsInvalidArgument(failed_calls.status())) return kExitUsage;
    return absl::IsCancelled(failed_calls.status()) ? kExitInterrupted : kExitFailed;
  }
  if (!std::cout.good()) {
    std::cerr << "error: the figures could not be written to stdout\n";
    return kExitFailed;
  }
  return *failed_calls == 0 ? 0 : kExitFailed;
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) { return troupe::Main(std::vector<std::string>(argv + 1, argv + argc)); }
