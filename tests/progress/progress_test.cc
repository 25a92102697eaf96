// Each seed draws an environment, and runs one workload in it with the checks of progress_trial.h.
#include <algorithm>
#include <cstdint>
#include <string_view>

#include "gtest/gtest.h"
#include "tests/progress/progress_trial.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

TEST(ProgressTest, EveryWorkloadFinishesInEveryEnvironment) {
  for (const uint64_t seed : SeedsToRun(20)) {
    const Workload& workload = Workloads()[seed % Workloads().size()];
    const Environment environment = Environment::Draw(Random(seed).Split("environment"));
    const absl::Status progress = CheckProgress(seed, environment, workload);
    EXPECT_TRUE(progress.ok()) << ReplayCommand(seed) << ": " << workload.name << "; " << environment.ToString() << ": "
                               << progress.message();
  }
}

const Workload& WorkloadNamed(std::string_view name) { return *std::ranges::find(Workloads(), name, &Workload::name); }

void ExpectProgress(std::string_view name, const Environment& environment) {
  EXPECT_EQ(CheckProgress(/*seed=*/1, environment, WorkloadNamed(name)), absl::OkStatus());
}

TEST(ProgressTest, ThreeWritersOfTheSameKeysTakeTurns) {
  ExpectProgress("transactions", {.round_trip_ms = 40, .shards = 24, .callers = 3, .keys = 20, .width = 20});
}

TEST(ProgressTest, SmallTransactionsDoNotStarveAWideOne) {
  ExpectProgress("wide write",
                 {.round_trip_ms = 40, .shards = 24, .callers = 12, .keys = 200, .width = 2, .timeout_s = 15});
}

TEST(ProgressTest, FencedWritesRunTogether) { ExpectProgress("fenced writes", {.round_trip_ms = 40, .callers = 32}); }

// Without a round trip or a sync time, the time limit is at its tightest, so any queueing shows.
TEST(ProgressTest, LeasesThatBeginAndEndTogetherDoNotWaitForEachOther) {
  ExpectProgress("leases", {.callers = 400, .keys = 20, .width = 11});
}

TEST(ProgressTest, AHotKeyServesAllCallersInTurn) {
  ExpectProgress("hot key", {.round_trip_ms = 40, .callers = 24, .timeout_s = 15});
}

TEST(ProgressTest, AHotKeyKeepsItsThroughputUnderOverload) {
  const Environment environment{.round_trip_ms = 40, .callers = 128, .timeout_s = 3};
  EXPECT_EQ(CheckProgress(/*seed=*/1, environment, WorkloadNamed("hot key")), absl::OkStatus());
}

}  // namespace
}  // namespace troupe::sim
