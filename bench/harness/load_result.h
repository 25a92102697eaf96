#ifndef TROUPE_BENCH_HARNESS_LOAD_RESULT_H_
#define TROUPE_BENCH_HARNESS_LOAD_RESULT_H_

#include <chrono>
#include <cstdint>
#include <string>

#include "actor/base/histogram.h"

namespace troupe {

using SteadyTime = std::chrono::steady_clock::time_point;

// The result of one run. Failed operations are counted in `failed` and in no other figure.
struct LoadResult {
  // The nanoseconds that each successful operation took.
  Histogram latency;
  uint64_t failed = 0;
  // The first failure, as "UNAVAILABLE: why"; empty when none failed.
  std::string first_failure;
  // The time from the begin of the first operation to the end of the last.
  double seconds = 0;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_LOAD_RESULT_H_
