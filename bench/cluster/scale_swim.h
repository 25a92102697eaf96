// Reports the traffic, detection time and false positives of simulated SWIM clusters of three sizes.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_SWIM_H_
#define TROUPE_BENCH_CLUSTER_SCALE_SWIM_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe {

absl::Status MeasureSwim(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_SWIM_H_
