// Loads several clusters at the same time, so that a machine whose speed varies affects them equally.
#ifndef TROUPE_BENCH_HARNESS_IN_STEP_H_
#define TROUPE_BENCH_HARNESS_IN_STEP_H_

#include <atomic>
#include <functional>
#include <vector>

#include "absl/time/time.h"
#include "bench/harness/load_result.h"

namespace troupe {

using TimedLoad = std::function<LoadResult(absl::Duration)>;

// Runs each load on a thread of its own, in short steps. A faster load pauses for a part of each step, so all make
// nearly the same number of requests: their stores grow alike, and their idle costs are divided alike.
std::vector<LoadResult> LoadInStep(const std::vector<TimedLoad>& loads, absl::Duration duration,
                                   const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_IN_STEP_H_
