// What each part of the virtual benchmark works with.
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_RUN_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_RUN_H_

#include <atomic>
#include <string>
#include <vector>

#include "bench/harness/bench_config.h"
#include "bench/cluster/scale_results.h"

namespace troupe::bench {

inline constexpr int kVirtualCallers = 64;

struct VirtualRun {
  const BenchConfig& config;
  const std::string& directory;  // new for each part
  const std::atomic<bool>& stop;
  ScaleResults& results;
  std::vector<std::string>& notes;
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_RUN_H_
