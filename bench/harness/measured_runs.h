// Collects the results of repeated runs, and reports their medians and the ratios between them.
#ifndef TROUPE_BENCH_HARNESS_MEASURED_RUNS_H_
#define TROUPE_BENCH_HARNESS_MEASURED_RUNS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/live_report.h"
#include "bench/harness/load_result.h"

namespace troupe {

class MeasuredRuns {
 public:
  using Load = std::function<absl::StatusOr<LoadResult>(absl::Duration)>;

  // `seconds` is the length of a run. `stop` and `report` must outlive it.
  MeasuredRuns(absl::Duration seconds, const std::atomic<bool>& stop, LiveReport& report)
      : seconds_(seconds), stop_(stop), report_(report) {}

  // Warms up for at most 1 s, and adds a run of NAME.per_s, NAME.p50_ms, NAME.p99_ms and NAME.p999_ms. An operation
  // counts `per_operation` times in NAME.per_s, which has `unit`.
  absl::Status Measure(const std::string& name, const Load& load, const std::string& unit = "ops/s",
                       double per_operation = 1);
  // Adds a run of one result.
  void Add(const std::string& name, double value, const std::string& unit);
  void CountFailures(const std::string& name, const LoadResult& result);
  size_t RunsOf(const std::string& name) const;

  // Asks for the median of the runs' ratios between two results. It is left out if either has no run.
  void Compare(const std::string& name, const std::string& dividend, const std::string& divisor);
  // Asks for kv3.WORKLOAD.etcd_ratio, between the two stores' WORKLOAD.RESULT.
  void CompareWithEtcd(const std::string& workload, const std::string& result);

  // Adds everything to the report. Call it once, also after a failure.
  void Finish();

 private:
  struct Series {
    std::string unit;
    std::vector<double> values;
  };
  struct Quotient {
    std::string name, dividend, divisor;
  };

  size_t Append(const std::string& name, double value, const std::string& unit);

  const absl::Duration seconds_;
  const std::atomic<bool>& stop_;
  LiveReport& report_;
  std::map<std::string, Series> series_;
  std::vector<Quotient> quotients_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_MEASURED_RUNS_H_
