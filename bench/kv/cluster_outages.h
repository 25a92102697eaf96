// What callers notice when nodes die, freeze, restart and come back, and what nodes cost that have nothing to do.
#ifndef TROUPE_BENCH_KV_CLUSTER_OUTAGES_H_
#define TROUPE_BENCH_KV_CLUSTER_OUTAGES_H_

#include <atomic>

#include "absl/status/status.h"
#include "bench/harness/bench_config.h"
#include "bench/harness/live_report.h"
#include "bench/harness/three_nodes.h"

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

#endif  // TROUPE_BENCH_KV_CLUSTER_OUTAGES_H_
