// Each seed draws an environment and a program for actors, and runs them with the checks of actor_trial.h.
#include <cstdint>

#include "gtest/gtest.h"
#include "tests/progress/actor_trial.h"
#include "tests/progress/job_trial.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

TEST(ActorProgressTest, EveryProgramFinishesInEveryEnvironment) {
  for (const uint64_t seed : SeedsToRun(20)) {
    const ActorEnvironment environment = ActorEnvironment::Draw(Random(seed).Split("environment"));
    const absl::Status progress = CheckActorProgress(seed, environment);
    EXPECT_TRUE(progress.ok()) << ReplayCommand(seed) << ": " << environment.ToString() << progress.message();
  }
}

TEST(ActorProgressTest, EveryMessageIsAccountedForInEveryEnvironment) {
  for (const uint64_t seed : SeedsToRun(10)) EXPECT_EQ(CheckJobs(seed), absl::OkStatus()) << ReplayCommand(seed);
}

TEST(ActorProgressTest, ANestedAskOvertakesABatchWithAReservedPlace) {
  for (const uint64_t seed : {22, 239}) {
    EXPECT_EQ(CheckActorProgress(seed, ActorEnvironment::Draw(Random(seed).Split("environment"))), absl::OkStatus());
  }
}

}  // namespace
}  // namespace troupe::sim
