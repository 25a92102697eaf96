// Measures three nodes on this machine, and three members of etcd beside them where that is installed: what callers get
// done, how long a shard is out when its leader is killed, and how long the third node takes to make the cluster safe.
#ifndef TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_
#define TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/live_report.h"

namespace troupe {

// Blocks for the whole benchmark, as RunKvBenchmark does.
absl::Status RunClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_
