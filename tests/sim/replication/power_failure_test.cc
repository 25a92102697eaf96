// A whole node on RocksDB whose power fails again and again: what it has answered is there afterwards.
//
// TROUPE_SEEDS=n runs the seeds from 1 to n, each with some four failures.
#include <cstdlib>
#include <iostream>

#include "gtest/gtest.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/rocksdb_disk.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

TEST(PowerFailureTest, WhatTheNodeHasAnsweredIsThereAfterEachRecovery) {
  const char* many = std::getenv("TROUPE_SEEDS");
  const uint64_t seeds = many == nullptr ? 20 : std::strtoull(many, nullptr, 10);
  uint64_t recoveries = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    SimCluster cluster(seed);
    cluster.make_disk = NewRocksDbDisk;
    const PlanShape shape{.length = absl::Seconds(8), .crashes = 6};
    const absl::Status checked = CheckRegisters(cluster.Run(DrawPlan(cluster.simulator().StreamFor("plan"), shape)));
    ASSERT_TRUE(checked.ok()) << "seed " << seed << ": " << checked;
    recoveries += cluster.runs("n1") - 1;
  }
  std::cout << recoveries << " recoveries\n";
  EXPECT_GE(recoveries, 3 * seeds);
}

}  // namespace
}  // namespace troupe::sim
