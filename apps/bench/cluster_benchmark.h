// Measures three nodes on this machine, and three members of etcd beside them where that is installed: what callers get
// done, how long a shard is out when its leader is killed, and how long the third node takes to make the cluster safe.
#ifndef TROUPE_APPS_BENCH_CLUSTER_BENCHMARK_H_
#define TROUPE_APPS_BENCH_CLUSTER_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/live_report.h"

namespace troupe {

// Blocks for the whole benchmark, as RunKvBenchmark does.
absl::Status RunClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_CLUSTER_BENCHMARK_H_
