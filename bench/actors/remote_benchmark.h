// Measures actor messages between two processes, compared with Erlang distribution and proto.actor remote.
#ifndef TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_
#define TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_

#include "bench/harness/bench_run.h"

namespace troupe {

// Reports each result of remote_pair.h as "remote.RESULT", and a peer's as "remote.RESULT.PEER". "remote.tell.ratio"
// and "remote.ask_64.ratio" are our median over the better peer's.
absl::Status RunRemoteBenchmark(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_
