// Measures sets while no shard splits, to show what a build's support for splits and moves costs all the time.
#include <memory>

#include "bench/cluster/benchmarks.h"
#include "bench/harness/cluster.h"
#include "bench/kv/client_load.h"

namespace troupe {
namespace {

struct ClusterWithSets {
  ClusterWithSets(const BenchRun& run, bool baseline)
      : name(baseline ? "sets.baseline" : "sets"), nodes(run, {.baseline = baseline}) {}

  absl::Status Start(const std::atomic<bool>& stop) {
    if (absl::Status started = nodes.StartBalanced(); !started.ok()) return started;
    client = std::make_unique<ClientLoad>(nodes.endpoints(), stop);
    return absl::OkStatus();
  }

  TimedLoad Sets() const {
    return [this](absl::Duration time) { return client->Run(CallKind::kSet, /*callers=*/64, time); };
  }

  const std::string name;
  TroupeCluster nodes;
  std::unique_ptr<ClientLoad> client;
};

}  // namespace

absl::Status MeasureSets(const BenchRun& run) {
  const bool compares = !run.config.baseline_node.empty();
  ClusterWithSets ours(run, /*baseline=*/false);
  ClusterWithSets baseline(run, /*baseline=*/true);
  absl::Status status = ours.Start(run.stop);
  if (status.ok() && compares) status = baseline.Start(run.stop);
  const auto measure_alone = [&](const ClusterWithSets& side) {
    if (status.ok()) status = run.MeasureLoad(side.name, side.nodes, side.Sets());
  };
  for (int round = 0; round < (run.config.quick ? 1 : 5); ++round) {
    measure_alone(ours);
    if (!compares) continue;
    measure_alone(baseline);
    if (!status.ok()) return status;
    // A machine's speed varies by more between two turns than builds usually differ.
    status = run.MeasureInStep({"sets.in_step", ours.nodes, ours.Sets()},
                               {"sets.baseline.in_step", baseline.nodes, baseline.Sets()});
  }
  run.results.Compare("sets.baseline_ratio", "sets.per_s", "sets.baseline.per_s");
  return status;
}

}  // namespace troupe
