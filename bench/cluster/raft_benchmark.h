// Measures what the Raft core itself costs, without network, disk or threads around it: the floor under every write,
// and the price of ten thousand quiet shards on a node.
#ifndef TROUPE_BENCH_CLUSTER_RAFT_BENCHMARK_H_
#define TROUPE_BENCH_CLUSTER_RAFT_BENCHMARK_H_

#include "bench/harness/bench_run.h"

namespace troupe {

// It runs on one thread.
//   raft.entry.us        CPU of one replica of three for one entry of 128 bytes, from the proposal until all have
//                        applied it, when 64 are proposed at a time; messages go by reference, disks are done at once
//   raft.entry_alone.us  the same figure when one entry is proposed at a time
//   raft.idle.bytes      heap of one replica of three that has committed and compacted, averaged over leaders and
//                        followers
//   raft.tick.ns         a tick of a follower with nothing to do, among 3,000, and the look whether there is anything
//   raft.leader_tick.ns  a tick of a leader whose heartbeats are due
absl::Status RunRaftBenchmark(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_RAFT_BENCHMARK_H_
