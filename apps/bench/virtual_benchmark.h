// `troupe-bench virtual`: virtual and durable actors on three nodes. docs/reference/benchmarks.md has the method.
//
// Read next: virtual_asks.h, virtual_durable.h.
#ifndef TROUPE_APPS_BENCH_VIRTUAL_BENCHMARK_H_
#define TROUPE_APPS_BENCH_VIRTUAL_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/report.h"

namespace troupe {

// A failed call or a wrong counter fails the benchmark. Returns kCancelled once `stop` is set.
absl::StatusOr<Report> RunVirtualBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_VIRTUAL_BENCHMARK_H_
