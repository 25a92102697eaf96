// Reports the traffic, detection time and false positives of simulated SWIM clusters of three sizes.
#ifndef TROUPE_APPS_BENCH_SCALE_SWIM_H_
#define TROUPE_APPS_BENCH_SCALE_SWIM_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/scale_results.h"

namespace troupe {

absl::Status MeasureSwim(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_SCALE_SWIM_H_
