#include "bench/cluster/benchmarks.h"
#include "bench/cluster/half_load.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

constexpr int kShardsBeforeSplits = 3;
constexpr int kShardsAfterSplits = 12;

absl::Status SplitUnderLoad(const BenchRun& run, size_t keys, const std::string& prefix, double& seconds) {
  TroupeCluster cluster(run, {.shards = kShardsBeforeSplits, .flags = {"--memory=256MiB"}});
  if (absl::Status started = cluster.StartBalanced(); !started.ok()) return started;
  const auto split = [&] { return cluster.SplitTo(kShardsAfterSplits); };
  const absl::StatusOr<double> took =
      MeasureAtHalfLoad(run, cluster.endpoints(), {.prefix = prefix, .phase = "splitting", .keys = keys}, split);
  if (!took.ok()) return took.status();
  seconds = *took;
  run.results.Add(prefix + ".peak_mib", cluster.Max(PeakResidentMib), "MiB");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureSplits(const BenchRun& run) {
  const auto measure = [&](size_t keys, const std::string& prefix, double& seconds) {
    return run.InNewDirectory([&](const BenchRun& here) { return SplitUnderLoad(here, keys, prefix, seconds); });
  };
  const size_t keys = run.config.quick ? 200 : 100'000;
  double small_seconds = 0;
  double large_seconds = 0;
  if (absl::Status status = measure(keys, "split.small", small_seconds); !status.ok()) return status;
  if (absl::Status status = measure(10 * keys, "split.large", large_seconds); !status.ok()) return status;
  run.results.Add("split.time.ratio", large_seconds / small_seconds, "x");
  return absl::OkStatus();
}

}  // namespace troupe
