// Compares three nodes at their etcd endpoint with three members of etcd. The same client loads them in turns.
#ifndef TROUPE_BENCH_KV_ETCD_BENCHMARK_H_
#define TROUPE_BENCH_KV_ETCD_BENCHMARK_H_

#include "bench/harness/bench_run.h"

namespace troupe {

absl::Status RunEtcdBenchmark(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_ETCD_BENCHMARK_H_
