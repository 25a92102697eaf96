// What callers notice when nodes die, freeze, restart and come back, and what nodes cost that have nothing to do.
#ifndef TROUPE_APPS_BENCH_CLUSTER_OUTAGES_H_
#define TROUPE_APPS_BENCH_CLUSTER_OUTAGES_H_

#include <atomic>

#include "absl/status/status.h"
#include "apps/bench/bench_config.h"
#include "apps/bench/live_report.h"
#include "apps/bench/three_nodes.h"

namespace troupe {

// Adds the figures that `config` wants: kv3.failover, kv3.failover_silent, kv3.rolling_restart.
absl::Status MeasureOutages(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report);

// One node is down while the others write as fast as they can, and go on when it is back: kv3.catch_up.
absl::Status MeasureCatchUp(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report);

// Nodes of their own, without callers: kv3.idle and kv3.idle_1000.
absl::Status MeasureIdleNodes(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report);

}  // namespace troupe

#endif  // TROUPE_APPS_BENCH_CLUSTER_OUTAGES_H_
