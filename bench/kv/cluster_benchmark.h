// Measures three nodes on this machine, and three members of etcd beside them where that is installed: what callers get
// done, how long a shard is out when its leader is killed, and how long the third node takes to make the cluster safe.
#ifndef TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_
#define TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_

#include <string>
#include <vector>

#include "bench/harness/bench_run.h"
#include "bench/harness/cluster.h"

namespace troupe {

absl::Status RunClusterBenchmark(const BenchRun& run);

// The rest are its parts. Each measures only the results that run.config wants.

// cluster_outages.cc: kv3.failover, kv3.failover_silent and kv3.rolling_restart.
absl::Status MeasureOutages(const BenchRun& run, TroupeCluster& nodes);
// kv3.catch_up: one node is down while the others write as fast as they can, and go on when it is back.
absl::Status MeasureCatchUp(const BenchRun& run, TroupeCluster& nodes);
// kv3.idle and kv3.idle_1000: new nodes without callers.
absl::Status MeasureIdleNodes(const BenchRun& run);

// watched.cc: kv3.get_watched and kv3.set_watched. Each is the share of the throughput that is left while every node's
// metrics are read once a second and a page of the console is open.
absl::Status MeasureWatched(const BenchRun& run, TroupeCluster& nodes);

// contention.cc: transactions that share keys, on a cluster of their own, whose links take config.round_trip_ms.
std::vector<std::string> ContentionWorkloads();
absl::Status MeasureContention(const BenchRun& run);

// serial_time.cc: kv3.serial, the CPU time of the busiest serial resource for one call, on a cluster of its own.
absl::Status MeasureSerialTime(const BenchRun& run);

// These start clusters of their own. `etcd` is the path of the server to compare with, or empty.

// watch_benchmark.cc: kv3.watch_latency and kv3.watch_1000, and kv3.watch_idle. A shard that was watched records its
// history for another hour, which would slow the writes of other workloads.
absl::Status MeasureWatchEvents(const BenchRun& run, const std::string& etcd);
absl::Status MeasureIdleWatchers(const BenchRun& run, const std::string& etcd);
// size_benchmark.cc: memory, get latency and restart time, as kv3.keys_100k and kv3.keys_1m.
absl::Status MeasureStoreSizes(const BenchRun& run, const std::string& etcd);
// large_values.cc: kv3.values_10kb, and kv3.beyond_memory, whose data are several times the nodes' memory budget.
absl::Status MeasureLargeValues(const BenchRun& run, const std::string& etcd);
absl::Status MeasureBeyondMemory(const BenchRun& run, const std::string& etcd);

// Asks for kv3.WORKLOAD.etcd_ratio, between the two stores' WORKLOAD.RESULT.
void CompareWithEtcd(const BenchRun& run, const std::string& workload, const std::string& result);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_CLUSTER_BENCHMARK_H_
