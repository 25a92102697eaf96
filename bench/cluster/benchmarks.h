// `troupe-bench scale` and `troupe-bench production`. bench/README.md has the method.
#ifndef TROUPE_BENCH_CLUSTER_BENCHMARKS_H_
#define TROUPE_BENCH_CLUSTER_BENCHMARKS_H_

#include "bench/harness/bench_run.h"

namespace troupe {

// Grows a cluster from three nodes to five and shrinks it to three, at half of its peak load.
absl::Status MeasureResize(const BenchRun& run);
// Adds a fourth node to an idle cluster, and again with ten times the data.
absl::Status MeasureDataSizes(const BenchRun& run);
// Splits three shards into twelve at half of the peak load: with a tenth of the keys or on the baseline, and then with
// all keys.
absl::Status MeasureSplits(const BenchRun& run);
// Splits an idle node's three shards into six, and reports the bytes written, the CPU time and the extra disk space.
absl::Status MeasureDoubling(const BenchRun& run);
// Measures the speed of sets while no shard splits.
absl::Status MeasureSets(const BenchRun& run);
// Times the placement planner on large synthetic clusters.
absl::Status MeasurePlanner(const BenchRun& run);
// Reports the traffic, detection time and false positives of simulated SWIM clusters of three sizes.
absl::Status MeasureSwim(const BenchRun& run);
// Counts the frames that an idle application node sends, among few and among many real ones.
absl::Status MeasureIdleTraffic(const BenchRun& run);

inline absl::Status RunScaleBenchmark(const BenchRun& run) {
  return run.MeasureParts("scale",
                          {{"resize", MeasureResize},
                           {"data", MeasureDataSizes},
                           {"split", MeasureSplits},
                           {"doubling", MeasureDoubling},
                           {"sets", MeasureSets},
                           {"planner", MeasurePlanner},
                           {"swim", MeasureSwim},
                           {"idle", MeasureIdleTraffic}},
                          run.config.runs);
}

// Compares a cluster with TLS and access control with a plaintext one.
absl::Status MeasureTls(const BenchRun& run);
// Measures the peak memory of nodes with --memory=512MiB at three times the load that they can serve.
absl::Status MeasureOverload(const BenchRun& run);

inline absl::Status RunProductionBenchmark(const BenchRun& run) {
  return run.MeasureParts("production", {{"tls", MeasureTls}, {"memory", MeasureOverload}});
}

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_BENCHMARKS_H_
