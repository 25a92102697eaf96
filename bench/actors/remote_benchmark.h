// Measures actor messages between two processes, compared with Erlang distribution and proto.actor remote.
#ifndef TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_
#define TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_

#include <atomic>

#include "absl/status/statusor.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/report.h"

namespace troupe {

// Reports each result of remote_pair.h as "remote.RESULT", and a peer's as "remote.RESULT.PEER". "remote.tell.ratio"
// and "remote.ask_64.ratio" are our median over the better peer's. Returns kCancelled soon after `stop` is set, and
// kInvalidArgument if config.only names no workload.
absl::StatusOr<Report> RunRemoteBenchmark(const BenchConfig& config, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_ACTORS_REMOTE_BENCHMARK_H_
