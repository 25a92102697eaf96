// Collects the results of the scale or the production benchmark over its runs.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_RESULTS_H_
#define TROUPE_BENCH_CLUSTER_SCALE_RESULTS_H_

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "bench/harness/report.h"

namespace troupe {

class ScaleResults {
 public:
  explicit ScaleResults(std::string prefix = "scale.") : prefix_(std::move(prefix)) {}

  // Records one run's value of the prefix and `name`, and prints it on stderr.
  void Add(const std::string& name, double value, const std::string& unit) {
    auto series = std::ranges::find(series_, prefix_ + name, &Series::name);
    if (series == series_.end()) series = series_.insert(series, {prefix_ + name, unit});
    series->values.push_back(value);
    ShowRun(series->name, series->values.size(), value, unit == "1" ? "" : unit);
  }

  // Failed requests and wrong keys, which make the benchmark exit with 1.
  void AddErrors(uint64_t errors) { errors_ += errors; }
  uint64_t errors() const { return errors_; }

  // In the order of their first values.
  std::vector<Figure> Figures() const {
    std::vector<Figure> figures;
    figures.reserve(series_.size());
    for (const Series& series : series_) figures.push_back({series.name, SpreadOf(series.values), series.unit});
    return figures;
  }

 private:
  struct Series {
    std::string name;
    std::string unit;
    std::vector<double> values;
  };

  const std::string prefix_;
  std::vector<Series> series_;
  uint64_t errors_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_RESULTS_H_
