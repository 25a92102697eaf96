// The watch workloads, for Troupe and etcd. They have clusters of their own, because a shard that was watched records
// its history for another hour, which slows its writes.
#ifndef TROUPE_APPS_BENCH_WATCH_BENCHMARK_H_
#define TROUPE_APPS_BENCH_WATCH_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/compared_cluster.h"
#include "apps/bench/measured_runs.h"

namespace troupe {

// kv3.watch_latency and kv3.watch_1000, as far as `config` wants them.
absl::Status MeasureWatchEvents(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                MeasuredRuns& runs);

// kv3.watch_idle
absl::Status MeasureIdleWatchers(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                 MeasuredRuns& runs);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_WATCH_BENCHMARK_H_
