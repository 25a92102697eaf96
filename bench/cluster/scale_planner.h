// Times the placement planner on large synthetic clusters.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_PLANNER_H_
#define TROUPE_BENCH_CLUSTER_SCALE_PLANNER_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe {

absl::Status MeasurePlanner(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_PLANNER_H_
