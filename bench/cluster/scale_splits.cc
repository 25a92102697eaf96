#include "bench/cluster/benchmarks.h"
#include "bench/cluster/half_load.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

constexpr int kShardsBeforeSplits = 3;
constexpr int kShardsAfterSplits = 12;

absl::Status SplitUnderLoad(const BenchRun& run, const HalfLoadCase& measured, bool baseline) {
  TroupeCluster cluster(run, {.shards = kShardsBeforeSplits, .flags = {"--memory=256MiB"}, .baseline = baseline});
  if (absl::Status started = cluster.StartBalanced(); !started.ok()) return started;
  const auto split = [&] { return cluster.SplitTo(kShardsAfterSplits); };
  const absl::StatusOr<double> took = MeasureAtHalfLoad(run, cluster.endpoints(), measured, split);
  if (!took.ok()) return took.status();
  run.results.Add(measured.prefix + ".peak_mib", cluster.Max(PeakResidentMib), "MiB");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureSplits(const BenchRun& run) {
  const auto measure = [&](const HalfLoadCase& measured, bool baseline) {
    return run.InNewDirectory([&](const BenchRun& here) { return SplitUnderLoad(here, measured, baseline); });
  };
  const size_t keys = run.config.quick ? 2'000 : run.config.keys;
  HalfLoadCase large{.prefix = "split.large", .phase = "splitting", .keys = keys};
  const bool has_baseline = !run.config.baseline_node.empty();
  const HalfLoadCase other{.prefix = has_baseline ? "split.baseline" : "split.small",
                           .phase = large.phase,
                           .keys = has_baseline ? keys : keys / 10};
  if (absl::Status status = measure(other, has_baseline); !status.ok()) return status;
  // Both builds get the same load, since a measured peak varies from run to run.
  if (has_baseline) large.peak_rate = run.results.Of("split.baseline.peak.per_s").runs.back();
  run.results.Compare(has_baseline ? "split.time.baseline_ratio" : "split.time.ratio", "split.large.s",
                      other.prefix + ".s");
  return measure(large, /*baseline=*/false);
}

}  // namespace troupe
