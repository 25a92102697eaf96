// `troupe-bench load`: loads durable or virtual actors, on temporary nodes or in a running cluster.
//
// Read next: counter_load.h, counter_calls.h, load_report.h.
#ifndef TROUPE_BENCH_LOAD_LOAD_TESTER_H_
#define TROUPE_BENCH_LOAD_LOAD_TESTER_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/load/load_config.h"

namespace troupe::bench {

// Prints progress on stderr and the results on stdout. It fails after printing them if a call or the check has failed.
// Returns kInvalidArgument if a flag does not suit the cluster, and kCancelled once `stop` is set.
absl::Status RunLoadTester(const LoadTestConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_LOAD_TESTER_H_
