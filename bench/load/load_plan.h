// What a load on counters consists of, and what it measures.
#ifndef TROUPE_BENCH_LOAD_LOAD_PLAN_H_
#define TROUPE_BENCH_LOAD_LOAD_PLAN_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "bench/harness/load_result.h"

namespace troupe::bench {

// Which node gets a call.
enum class LoadMode : uint8_t {
  kMixed,    // any
  kForward,  // one that does not own the actor
  kLocal,    // the owner
};

// A stream admits 1,024 calls, and all of them may go to one node.
inline constexpr int kMaxLoadWorkers = 1000;

struct LoadPlan {
  absl::Duration duration = absl::Seconds(10);
  int workers = 64;  // the limit on calls in flight
  int tell_percent = 0;
  double rate = 0;  // calls per second; 0 for a closed loop
};

struct LoadInterval {
  double end_s = 0;
  double calls_per_s = 0;
  double errors_per_s = 0;
  double p50_ms = 0;
  double p99_ms = 0;
};

struct FailedCalls {
  uint64_t count = 0;
  std::string first_message;
};

struct LoadMeasurement {
  double seconds = 0;
  // The nanoseconds that successful calls took.
  Histogram asks;
  Histogram tells;
  // Successful calls whose node did not own the actor.
  uint64_t forwarded = 0;
  // In an open loop, the calls that were still waiting for a worker at the end.
  uint64_t unsent = 0;
  std::map<std::string, FailedCalls> errors;  // by CallError reason
  std::vector<LoadInterval> timeline;

  uint64_t calls() const { return asks.count() + tells.count(); }
  double calls_per_s() const { return seconds > 0 ? static_cast<double>(calls()) / seconds : 0; }
  uint64_t failed() const {
    uint64_t count = 0;
    for (const auto& [reason, calls] : errors) count += calls.count;
    return count;
  }
};

struct CounterCheck {
  size_t checked = 0;
  size_t wrong = 0;
  std::string first_wrong;
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_LOAD_PLAN_H_
