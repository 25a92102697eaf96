// The parts of the scale benchmark that move replicas between real nodes.
#ifndef TROUPE_APPS_BENCH_SCALE_MOVES_H_
#define TROUPE_APPS_BENCH_SCALE_MOVES_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/scale_results.h"

namespace troupe {

// Grows a cluster from three nodes to five and shrinks it to three, at half of its peak load.
absl::Status MeasureResize(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

// Adds a fourth node to an idle cluster, and again with ten times the data.
absl::Status MeasureDataSizes(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_SCALE_MOVES_H_
