// What it costs a cluster that somebody looks at it.
#ifndef TROUPE_APPS_BENCH_WATCHED_H_
#define TROUPE_APPS_BENCH_WATCHED_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/live_report.h"
#include "apps/bench/three_nodes.h"

namespace troupe {

// Loads the nodes in turns: with nobody who looks, and while every node's metrics are read once a second and a page of
// the console is open. Adds kv3.get_watched and kv3.set_watched, each a share of what the nodes do unwatched.
absl::Status MeasureWatched(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_WATCHED_H_
