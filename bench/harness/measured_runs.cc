#include "bench/harness/measured_runs.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/harness/report.h"

namespace troupe {

absl::Status MeasuredRuns::Measure(const std::string& name, const Load& load, const std::string& unit,
                                   double per_operation) {
  absl::StatusOr<LoadResult> result = load(std::min(seconds_, absl::Seconds(1)));
  if (result.ok()) result = load(seconds_);
  if (stop_) return absl::CancelledError("interrupted");
  if (!result.ok()) return result.status();
  CountFailures(name, *result);
  const RunFigures figures = FiguresOf(*result, 0);
  ShowRun(name, Append(name + ".per_s", figures.ops_per_s * per_operation, unit), figures);
  Append(name + ".p50_ms", figures.p50_us / 1000, "ms");
  Append(name + ".p99_ms", figures.p99_us / 1000, "ms");
  Append(name + ".p999_ms", figures.p999_us / 1000, "ms");
  return absl::OkStatus();
}

void MeasuredRuns::Add(const std::string& name, double value, const std::string& unit) {
  ShowRun(name, Append(name, value, unit), value, unit);
}

void MeasuredRuns::CountFailures(const std::string& name, const LoadResult& result) {
  report_.AddErrors(result.failed);
  if (result.failed > 0) std::cerr << "error: " << name << ": " << result.first_failure << "\n";
}

size_t MeasuredRuns::RunsOf(const std::string& name) const {
  const auto found = series_.find(name);
  return found == series_.end() ? 0 : found->second.values.size();
}

void MeasuredRuns::Compare(const std::string& name, const std::string& dividend, const std::string& divisor) {
  quotients_.push_back({name, dividend, divisor});
}

void MeasuredRuns::CompareWithEtcd(const std::string& workload, const std::string& result) {
  Compare(absl::StrCat("kv3.", workload, ".etcd_ratio"), absl::StrCat("kv3.", workload, ".", result),
          absl::StrCat("etcd.", workload, ".", result));
}

void MeasuredRuns::Finish() {
  for (const auto& [name, series] : series_) report_.Add(Figure{name, SpreadOf(series.values), series.unit});
  for (const Quotient& quotient : quotients_) {
    std::vector<double> ratios;
    for (size_t run = 0; run < std::min(RunsOf(quotient.dividend), RunsOf(quotient.divisor)); ++run) {
      // A run in which every call failed has no ratio.
      const double divisor = series_.at(quotient.divisor).values[run];
      if (divisor > 0) ratios.push_back(series_.at(quotient.dividend).values[run] / divisor);
    }
    if (!ratios.empty()) report_.Add(Ratio{quotient.name, SpreadOf(std::move(ratios)).median});
  }
}

size_t MeasuredRuns::Append(const std::string& name, double value, const std::string& unit) {
  Series& series = series_[name];
  series.unit = unit;
  series.values.push_back(value);
  return series.values.size();
}

}  // namespace troupe
