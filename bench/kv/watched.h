// What it costs a cluster that somebody looks at it.
#ifndef TROUPE_BENCH_KV_WATCHED_H_
#define TROUPE_BENCH_KV_WATCHED_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/live_report.h"
#include "bench/harness/three_nodes.h"

namespace troupe {

// Loads the nodes in turns: with nobody who looks, and while every node's metrics are read once a second and a page of
// the console is open. Adds kv3.get_watched and kv3.set_watched, each a share of what the nodes do unwatched.
absl::Status MeasureWatched(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_WATCHED_H_
