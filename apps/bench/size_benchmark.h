// How memory, get latency and restart time depend on the number of keys, for Troupe and etcd.
#ifndef TROUPE_APPS_BENCH_SIZE_BENCHMARK_H_
#define TROUPE_APPS_BENCH_SIZE_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/compared_cluster.h"
#include "apps/bench/measured_runs.h"

namespace troupe {

// kv3.keys_100k and kv3.keys_1m, as far as `config` wants them.
absl::Status MeasureStoreSizes(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                               MeasuredRuns& runs);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_SIZE_BENCHMARK_H_
