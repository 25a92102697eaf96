// Shards split under the clients of every feature. split_trial.h lists the checks.
#include <cstdint>
#include <iostream>
#include <vector>

#include "gtest/gtest.h"
#include "tests/progress/split_clients.h"
#include "tests/progress/split_trial.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

void RunSplitSeeds(bool with_faults) {
#ifdef TROUPE_MUTANTS
  constexpr uint64_t kSeeds = 60;  // a run ends at the first seed that finds its bug
#else
  constexpr uint64_t kSeeds = 12;
#endif
  const std::vector<uint64_t> seeds = SeedsToRun(kSeeds);
  SplitCoverage coverage;
  for (const uint64_t seed : seeds) {
    const absl::Status status = CheckSplitsUnderLoad(seed, with_faults, coverage);
    EXPECT_TRUE(status.ok()) << ReplayCommand(seed) << status.message();
    if (!status.ok() && GTEST_FLAG_GET(fail_fast)) return;
  }
  for (const SplitClient& client : SplitClients()) {
    std::cout << client.name << ": " << coverage[client.name] << " operations met a seal\n";
    EXPECT_GE(coverage[client.name], seeds.size() / 50) << client.name;
  }
  EXPECT_GE(coverage[SplitClients().front().name], seeds.size() / 2);
  std::cout << coverage[kRefusedCopies] << " writes of copied clients were refused\n";
  EXPECT_GE(coverage[kRefusedCopies], seeds.size() / 2);
}

TEST(SplitProgressTest, NoRequestFailsWhenSplitsAreTheOnlyEvent) { RunSplitSeeds(/*with_faults=*/false); }

TEST(SplitProgressTest, RepliesAreRightAndSplitsFinishUnderFaults) { RunSplitSeeds(/*with_faults=*/true); }

}  // namespace
}  // namespace troupe::sim
