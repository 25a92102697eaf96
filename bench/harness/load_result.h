#ifndef TROUPE_BENCH_HARNESS_LOAD_RESULT_H_
#define TROUPE_BENCH_HARNESS_LOAD_RESULT_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/histogram.h"

namespace troupe {

using SteadyTime = std::chrono::steady_clock::time_point;

inline SteadyTime SteadyNow() { return std::chrono::steady_clock::now(); }
inline SteadyTime SteadyAfter(absl::Duration duration) { return SteadyNow() + absl::ToChronoNanoseconds(duration); }
inline double SecondsBetween(SteadyTime begin, SteadyTime end) {
  return std::chrono::duration<double>(end - begin).count();
}
inline double PercentileMs(const Histogram& nanos, double percent) {
  return static_cast<double>(nanos.Percentile(percent)) / 1e6;
}

// The result of one run. Failed operations are counted in `failed` and in no other figure.
struct LoadResult {
  // The nanoseconds that each successful operation took.
  Histogram latency;
  uint64_t failed = 0;
  // The first failure, as "UNAVAILABLE: why"; empty when none failed.
  std::string first_failure;
  // The time from the begin of the first operation to the end of the last.
  double seconds = 0;

  void Record(std::chrono::nanoseconds took, const absl::Status& status = absl::OkStatus()) {
    if (status.ok()) {
      latency.Record(static_cast<uint64_t>(took.count()));
    } else if (++failed == 1) {
      first_failure = status.ToString();
    }
  }

  // Adds a later part of the same run.
  void Add(const LoadResult& part) {
    latency.Add(part.latency);
    if (failed == 0) first_failure = part.first_failure;
    failed += part.failed;
    seconds += part.seconds;
  }
};

// Repeats a blocking operation, which returns a status, for `duration` or until it has failed `max_failures` times.
template <typename Operation>
LoadResult RunBlocking(absl::Duration duration, const std::atomic<bool>& stop, uint64_t max_failures,
                       Operation operation) {
  LoadResult result;
  const SteadyTime begin = SteadyNow(), end = begin + absl::ToChronoNanoseconds(duration);
  SteadyTime now = begin;
  while (now < end && !stop && result.failed < max_failures) {
    const absl::Status status = operation();
    const SteadyTime began = std::exchange(now, SteadyNow());
    result.Record(now - began, status);
  }
  result.seconds = SecondsBetween(begin, now);
  return result;
}

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_LOAD_RESULT_H_
