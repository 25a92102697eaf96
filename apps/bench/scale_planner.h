// Times the placement planner on large synthetic clusters.
#ifndef TROUPE_APPS_BENCH_SCALE_PLANNER_H_
#define TROUPE_APPS_BENCH_SCALE_PLANNER_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/scale_results.h"

namespace troupe {

absl::Status MeasurePlanner(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_SCALE_PLANNER_H_
