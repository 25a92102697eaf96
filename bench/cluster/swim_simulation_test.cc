#include "bench/cluster/swim_simulation.h"

#include <iostream>

#include "gtest/gtest.h"

namespace troupe {
namespace {

// With 10,000 members, the gossip queues overflow at 5 % loss. More loss has that effect on a cluster that is small
// enough to run on real cores.
TEST(SwimSimulationTest, TheModelAgreesWithRealCoresWhenGossipIsSaturated) {
  const std::atomic<bool> stop = false;
  const auto simulate = [&](size_t real_members) {
    const SwimOutcome outcome = SimulateSwim(
        {.members = 300, .real_members = real_members, .lossy_time = absl::Seconds(60), .loss_per_mille = 180}, stop);
    std::cout << real_members << " real members: detection after " << outcome.detection_s.median << " s, "
              << outcome.refutations << " refutations, " << outcome.false_deaths << " false deaths\n";
    return outcome;
  };
  const SwimOutcome real = simulate(300);
  const SwimOutcome model = simulate(10);
  ASSERT_GT(real.false_deaths, 0);
  EXPECT_NEAR(static_cast<double>(model.refutations) / static_cast<double>(real.refutations), 1, 0.25);
  EXPECT_NEAR(model.detection_s.median / real.detection_s.median, 1, 0.25);
  EXPECT_GT(3 * model.false_deaths, real.false_deaths);
  EXPECT_LT(model.false_deaths, 3 * real.false_deaths);
}

}  // namespace
}  // namespace troupe
