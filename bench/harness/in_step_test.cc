#include "bench/harness/in_step.h"

#include <gtest/gtest.h>

#include <barrier>

namespace troupe {
namespace {

// Takes no real time.
TimedLoad LoadAtRate(double per_second, const absl::Status& status = absl::OkStatus()) {
  return [=](absl::Duration duration) {
    LoadResult result{.seconds = absl::ToDoubleSeconds(duration)};
    for (int i = 0; i + 0.5 < per_second * result.seconds; ++i) result.Record(std::chrono::microseconds(1), status);
    return result;
  };
}

TEST(InStepTest, AFasterLoadMakesAsManyRequestsAsASlowerOne) {
  for (const double rate : {1000, 1200, 3000}) {
    const auto results = LoadInStep({LoadAtRate(rate), LoadAtRate(1000)}, absl::Seconds(2), /*stop=*/false);
    EXPECT_EQ(results[0].latency.count(), 2000U) << rate;
    EXPECT_EQ(results[1].latency.count(), 2000U) << rate;
  }
}

TEST(InStepTest, TheLoadsRunAtTheSameTime) {
  std::barrier both(2);
  const TimedLoad load = [&](absl::Duration duration) {
    both.arrive_and_wait();
    return LoadAtRate(100)(duration);
  };
  EXPECT_EQ(LoadInStep({load, load}, absl::Seconds(1), /*stop=*/false)[1].latency.count(), 100U);
}

TEST(InStepTest, ALoadThatOnlyFailsIsReportedAndHoldsNoOtherBack) {
  const auto results =
      LoadInStep({LoadAtRate(100, absl::UnavailableError("down")), LoadAtRate(100)}, absl::Seconds(1), /*stop=*/false);
  EXPECT_EQ(results[0].failed, 100U);
  EXPECT_EQ(results[0].first_failure, "UNAVAILABLE: down");
  EXPECT_EQ(results[1].latency.count(), 100U);
}

}  // namespace
}  // namespace troupe
