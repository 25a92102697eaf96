// Compares a cluster with TLS and access control with a plaintext one.
#ifndef TROUPE_BENCH_CLUSTER_PRODUCTION_TLS_H_
#define TROUPE_BENCH_CLUSTER_PRODUCTION_TLS_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe {

// The nodes keep their data and logs in `directory`.
absl::Status MeasureTls(const BenchConfig& config, const std::string& directory, const std::atomic<bool>& stop,
                        ScaleResults& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_PRODUCTION_TLS_H_
