// Measures from outside, over gRPC, how many calls the key-value service of one node does in a second, and how long a
// call takes. A claim is only worth something beside its baseline, so the floors under a get and a set are measured in
// the same run, on the same machine, each just before the case that rests on it.
//
// The path of one figure: load_generator.h makes the calls of a run and gives a LoadResult; machine.h says how much of
// the machine other processes used meanwhile; report.h makes figures of both, a spread of several runs, and the output.
// Read next: load_generator.h, report.h, cluster.h.
#ifndef TROUPE_BENCH_KV_KV_BENCHMARK_H_
#define TROUPE_BENCH_KV_KV_BENCHMARK_H_

#include "bench/harness/bench_run.h"

namespace troupe {

// Progress and failed calls are reported on stderr. A failed call does not end the benchmark, but the end of the node
// does. Without config.endpoint a node is started; when this returns, that node has stopped and its data are removed.
absl::Status RunKvBenchmark(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_KV_BENCHMARK_H_
