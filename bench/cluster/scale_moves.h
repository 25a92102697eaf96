// The parts of the scale benchmark that move replicas between real nodes.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_MOVES_H_
#define TROUPE_BENCH_CLUSTER_SCALE_MOVES_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe {

// Grows a cluster from three nodes to five and shrinks it to three, at half of its peak load.
absl::Status MeasureResize(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

// Adds a fourth node to an idle cluster, and again with ten times the data.
absl::Status MeasureDataSizes(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_MOVES_H_
