// A whole node on RocksDB whose power fails again and again: what it has answered is there afterwards.
//
// Each seed has about four failures.
#include <iostream>
#include <vector>

#include "gtest/gtest.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/rocksdb_disk.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

TEST(PowerFailureTest, WhatTheNodeHasAnsweredIsThereAfterEachRecovery) {
  const std::vector<uint64_t> seeds = SeedsToRun(20);
  uint64_t recoveries = 0, splits = 0;
  for (const uint64_t seed : seeds) {
    SimCluster cluster(seed);
    cluster.make_disk = NewRocksDbDisk;
    const PlanShape shape{.length = absl::Seconds(8), .crashes = 6};
    cluster.SplitAtRandom(shape.length);
    const absl::Status checked = CheckRegisters(cluster.Run(DrawPlan(cluster.simulator().StreamFor("plan"), shape)));
    ASSERT_TRUE(checked.ok()) << checked << "\n" << ReplayCommand(seed);
    splits += cluster.splits();
    ASSERT_EQ(cluster.FinishSplits(), "") << ReplayCommand(seed);
    recoveries += cluster.runs("n1") - 1;
  }
  std::cout << recoveries << " recoveries, " << splits << " splits\n";
  EXPECT_GE(splits, seeds.size() / 2);
  EXPECT_GE(recoveries, 3 * seeds.size());
}

}  // namespace
}  // namespace troupe::sim
