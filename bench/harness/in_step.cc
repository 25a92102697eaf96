#include "bench/harness/in_step.h"

#include <algorithm>
#include <thread>

namespace troupe {
namespace {

// Long enough that the start and the end of a closed loop are a small part of it.
constexpr absl::Duration kLongestStep = absl::Milliseconds(250);

// How long `own` needs, at its rate so far, to get where the slowest of `all` will be after another step.
absl::Duration ShareOfStep(const LoadResult& own, const std::vector<LoadResult>& all, absl::Duration step) {
  const auto done = [](const LoadResult& load) { return static_cast<double>(load.latency.count()); };
  absl::Duration share = step;
  for (const LoadResult& other : all) {
    if (done(own) == 0 || done(other) == 0) continue;
    const double goal = done(other) * (1 + absl::ToDoubleSeconds(step) / other.seconds);
    share = std::min(share, absl::Seconds((goal / done(own) - 1) * own.seconds));
  }
  return share;
}

}  // namespace

std::vector<LoadResult> LoadInStep(const std::vector<TimedLoad>& loads, absl::Duration duration,
                                   const std::atomic<bool>& stop) {
  std::vector<LoadResult> totals(loads.size());
  const int64_t steps = absl::Ceil(duration, kLongestStep) / kLongestStep;
  for (int64_t step = 0; step < steps && !stop; ++step) {
    const std::vector<LoadResult> before = totals;
    std::vector<std::thread> threads;
    for (size_t i = 0; i < loads.size(); ++i) {
      const absl::Duration share = ShareOfStep(before[i], before, duration / steps);
      if (share > absl::ZeroDuration()) threads.emplace_back([&, i, share] { totals[i].Add(loads[i](share)); });
    }
    for (std::thread& thread : threads) thread.join();
  }
  return totals;
}

}  // namespace troupe
