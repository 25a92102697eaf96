// Measures scale-out: resizing under load, rebalancing time, the planner and gossip. docs/reference/benchmarks.md has
// the method.
//
// Read next: scale_moves.h, scale_planner.h and scale_swim.h, which are its parts.
#ifndef TROUPE_APPS_BENCH_SCALE_BENCHMARK_H_
#define TROUPE_APPS_BENCH_SCALE_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/report.h"

namespace troupe {

// Returns kCancelled once `stop` is set, and kInvalidArgument if `config.only` names no part.
absl::StatusOr<Report> RunScaleBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_SCALE_BENCHMARK_H_
