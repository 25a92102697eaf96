// `troupe-bench virtual`: virtual and durable actors on three nodes. bench/README.md has the method.
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_

#include "bench/harness/bench_run.h"
#include "bench/harness/cluster.h"

namespace troupe::bench {

inline constexpr int kVirtualCallers = 64;

// A failed call or a wrong counter fails the benchmark.
absl::Status RunVirtualBenchmark(const BenchRun& run);

// The rest are its parts. Each starts a new cluster.

// Asks of non-durable virtual actors, compared with Pekko Cluster Sharding. In both, the callers run inside the nodes.
//
// Each node reads commands "SECONDS CALLERS" from its FIFO, DIRECTORY/NAME.fifo. Its callers then each ask random ones
// of 10,000 actors in a loop, with a 100-byte payload that the reply returns. The node prints "asks_per_s VALUE", or
// exits with an error if an ask fails. The peer is started as PROGRAM THREADS FIFO [SEED], and prints "address SEED".
absl::Status MeasureAsks(const BenchRun& run);
// Writes to 10,000 durable counters, or to a single one, alternating with the store's sets.
absl::Status MeasureDurableWrites(const BenchRun& run);
absl::Status MeasureHotActor(const BenchRun& run);
// How much the nodes' resident memory grows when a million stored actors are activated.
absl::Status MeasureActorMemory(const BenchRun& run);
// The time from killing a node to the replies of actors that it owned.
absl::Status MeasureOwnerFailover(const BenchRun& run);
// The share of unequal workers' places that a backlog keeps in use, also after adding one and after a rolling restart.
absl::Status MeasureBacklog(const BenchRun& run);
// How fast 100,000 waiting actors get their turns, compared with 10,000, and the nodes' peak memory.
absl::Status MeasureBacklogDrain(const BenchRun& run);
// The latency of GetActorStatus and of a key read, while 10,000 jobs wait.
absl::Status MeasureStatusUnderBacklog(const BenchRun& run);

// Starts three nodes if there are none. Returns when they are healthy and balanced, and each leads shards.
absl::Status AwaitSteadyCluster(TroupeCluster& nodes);
// A rolling restart, followed by AwaitSteadyCluster.
absl::Status RestartAll(TroupeCluster& nodes);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_BENCHMARK_H_
