// The watch workloads, for Troupe and etcd. They have clusters of their own, because a shard that was watched records
// its history for another hour, which slows its writes.
#ifndef TROUPE_BENCH_KV_WATCH_BENCHMARK_H_
#define TROUPE_BENCH_KV_WATCH_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/compared_cluster.h"
#include "bench/harness/measured_runs.h"

namespace troupe {

// kv3.watch_latency and kv3.watch_1000, as far as `config` wants them.
absl::Status MeasureWatchEvents(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                MeasuredRuns& runs);

// kv3.watch_idle
absl::Status MeasureIdleWatchers(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                 MeasuredRuns& runs);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_WATCH_BENCHMARK_H_
