// Measures the peak memory of nodes with --memory=512MiB at three times the load that they can serve.
#ifndef TROUPE_BENCH_CLUSTER_PRODUCTION_MEMORY_H_
#define TROUPE_BENCH_CLUSTER_PRODUCTION_MEMORY_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe {

// The nodes keep their data and logs in `directory`.
absl::Status MeasureOverload(const BenchConfig& config, const std::string& directory, const std::atomic<bool>& stop,
                             ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_PRODUCTION_MEMORY_H_
