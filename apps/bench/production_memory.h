// Measures the peak memory of nodes with --memory=512MiB at three times the load that they can serve.
#ifndef TROUPE_APPS_BENCH_PRODUCTION_MEMORY_H_
#define TROUPE_APPS_BENCH_PRODUCTION_MEMORY_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/scale_results.h"

namespace troupe {

// The nodes keep their data and logs in `directory`.
absl::Status MeasureOverload(const BenchConfig& config, const std::string& directory, const std::atomic<bool>& stop,
                             ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_PRODUCTION_MEMORY_H_
