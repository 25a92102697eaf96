// Measures scale-out: resizing under load, rebalancing time, the planner and gossip. docs/reference/benchmarks.md has
// the method.
//
// Read next: scale_moves.h, scale_planner.h and scale_swim.h, which are its parts.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_BENCHMARK_H_
#define TROUPE_BENCH_CLUSTER_SCALE_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/report.h"

namespace troupe {

// Returns kCancelled once `stop` is set, and kInvalidArgument if `config.only` names no part.
absl::StatusOr<Report> RunScaleBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_BENCHMARK_H_
