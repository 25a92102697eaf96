// Supervision and shutdown under many seeds: trees of actors that fail in every callback (supervision_world.h).
#include <glog/logging.h>

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/actor/supervision_world.h"
#include "tools/test_seeds.h"

namespace troupe::testing {
namespace {

// TROUPE_SEED=n runs one seed and prints what happens; TROUPE_SEEDS=n runs the seeds from 1 to n.
TEST(SupervisionSeedsTest, WhateverFailsAndWhenEachRuleHolds) {
  FLAGS_minloglevel = google::GLOG_ERROR;
  const std::vector<uint64_t> seeds = SeedsToRun(1000);
  std::array<uint64_t, kPlaces.size()> failures{};
  uint64_t group_restarts = 0;
  for (const uint64_t seed : seeds) {
    World world(seed, /*talks=*/ReplaysOneSeed());
    ASSERT_EQ(world.Run(), "") << ReplayCommand(seed);
    if (seed % 16 == 0) {
      World again(seed, /*talks=*/false);
      again.Run();
      ASSERT_EQ(again.trace_hash(), world.trace_hash()) << "seed " << seed << " is not one run";
    }
    for (size_t i = 0; i < failures.size(); ++i) failures[i] += world.failures()[i];
    group_restarts += world.group_restarts();
  }
  if (ReplaysOneSeed()) return;
  // A test in which no node ever fails in some place shows nothing about it.
  for (size_t i = 0; i < failures.size(); ++i) {
    EXPECT_GT(failures[i], seeds.size() / 20) << "failures in " << kPlaces[i];
    RecordProperty(std::string(kPlaces[i]), std::to_string(failures[i]));
  }
  EXPECT_GT(group_restarts, seeds.size() / 20);
}

}  // namespace
}  // namespace troupe::testing
