// `troupe-bench virtual`: virtual and durable actors on three nodes. docs/reference/benchmarks.md has the method.
//
// Read next: virtual_asks.h, virtual_durable.h.
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/report.h"

namespace troupe {

// A failed call or a wrong counter fails the benchmark. Returns kCancelled once `stop` is set.
absl::StatusOr<Report> RunVirtualBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_
