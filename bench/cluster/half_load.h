// Measures what a change of the cluster costs its clients, at half of their peak load.
#ifndef TROUPE_BENCH_CLUSTER_HALF_LOAD_H_
#define TROUPE_BENCH_CLUSTER_HALF_LOAD_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/cluster/checked_load.h"
#include "bench/harness/bench_run.h"

namespace troupe {

struct HalfLoadCase {
  std::string prefix;  // of the names of all results
  std::string phase;   // names the latencies during the change; those before it are "quiet"
  size_t keys = 0;
  double peak_rate = 0;  // if set, the load is half of this instead of half of the cluster's own peak
};

// Reports latencies, failed requests and wrong keys. Returns the seconds that `change` took.
absl::StatusOr<double> MeasureAtHalfLoad(const BenchRun& run, const std::vector<std::string>& endpoints,
                                         const HalfLoadCase& measured, const std::function<absl::Status()>& change);

absl::Status ReportWrongKeys(const std::string& prefix, CheckedLoad& load, Results& results);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_HALF_LOAD_H_
