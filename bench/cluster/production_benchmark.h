// `troupe-bench production`: what TLS and access control cost, and a node's memory under overload.
#ifndef TROUPE_BENCH_CLUSTER_PRODUCTION_BENCHMARK_H_
#define TROUPE_BENCH_CLUSTER_PRODUCTION_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/report.h"

namespace troupe {

// Returns kCancelled once `stop` is set, and kInvalidArgument if --only names no part.
absl::StatusOr<Report> RunProductionBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_PRODUCTION_BENCHMARK_H_
