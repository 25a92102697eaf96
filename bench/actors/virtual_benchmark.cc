#include "bench/actors/virtual_benchmark.h"

#include <algorithm>

#include "bench/harness/bench_flags.h"

namespace troupe::bench {

absl::Status AwaitSteadyCluster(TroupeCluster& nodes) {
  absl::Status status = nodes.size() == 0 ? nodes.StartHealthy() : nodes.AwaitHealth();
  if (status.ok()) status = nodes.AwaitBalance();
  return status.ok() ? nodes.AwaitLeaders() : status;
}

absl::Status RestartAll(TroupeCluster& nodes) {
  for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
    absl::Status status = nodes.Restart(node);
    if (status.ok()) status = nodes.AwaitHealth();
    if (!status.ok()) return status;
  }
  return AwaitSteadyCluster(nodes);
}

absl::Status RunVirtualBenchmark(const BenchRun& run) {
  const std::vector<BenchRun::Part> parts = {
      {"ask", MeasureAsks},           {"durable", MeasureDurableWrites},    {"hot", MeasureHotActor},
      {"memory", MeasureActorMemory}, {"failover", MeasureOwnerFailover},   {"backlog", MeasureBacklog},
      {"drain", MeasureBacklogDrain}, {"status", MeasureStatusUnderBacklog}};
  std::vector<std::string> known(parts.size());
  std::ranges::transform(parts, known.begin(), &BenchRun::Part::name);
  for (const std::string& name : run.config.only) {
    if (std::ranges::count(known, name) == 0) return Unknown("part for --only", name, known);
  }
  absl::Status status = run.MeasureParts("virtual", parts);
  if (run.config.quick) run.AddNote("quick: too short for the results to mean anything");
  return status;
}

}  // namespace troupe::bench
