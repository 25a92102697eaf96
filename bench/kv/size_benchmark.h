// How memory, get latency and restart time depend on the number of keys, for Troupe and etcd.
#ifndef TROUPE_BENCH_KV_SIZE_BENCHMARK_H_
#define TROUPE_BENCH_KV_SIZE_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/compared_cluster.h"
#include "bench/harness/measured_runs.h"

namespace troupe {

// kv3.keys_100k and kv3.keys_1m, as far as `config` wants them.
absl::Status MeasureStoreSizes(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                               MeasuredRuns& runs);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_SIZE_BENCHMARK_H_
