// The results of `troupe-bench load`, as text, JSON and HTML.
#ifndef TROUPE_BENCH_LOAD_LOAD_REPORT_H_
#define TROUPE_BENCH_LOAD_LOAD_REPORT_H_

#include <cstddef>
#include <string>

#include "bench/load/load_config.h"
#include "bench/load/load_plan.h"

namespace troupe::bench {

struct LoadReport {
  LoadTestConfig config;
  std::string machine;
  size_t nodes = 0;
  LoadMeasurement measured;
  CounterCheck check;
  std::string check_error;  // why the counters could not be read

  bool check_passed() const { return check_error.empty() && check.wrong == 0; }
  bool passed() const { return check_passed() && measured.failed() == 0; }
};

// "1,000 actors on 3 nodes, mixed mode, ..."
std::string DescribeLoad(const LoadTestConfig& config, size_t nodes);
std::string ProgressLine(const LoadInterval& interval);

std::string LoadAsText(const LoadReport& report);
std::string LoadAsJson(const LoadReport& report);
// A page without scripts or external resources.
std::string LoadAsHtml(const LoadReport& report);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_LOAD_REPORT_H_
