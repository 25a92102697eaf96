#include "kvstore/storage/catch_up_plan.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(CatchUpPlanTest, TheShortestLogsShareHalfOfTheUsableReserve) {
  const std::map<ShardId, OutdatedReplica> replicas = {
      {1, {.log_bytes = 30}}, {2, {.log_bytes = 25}}, {3, {.log_bytes = 5}}};
  EXPECT_THAT(PlanCatchUp(replicas, /*spare_bytes=*/-100, /*usable_reserve=*/100).by_log, ElementsAre(2, 3));
  EXPECT_THAT(PlanCatchUp(replicas, /*spare_bytes=*/10, /*usable_reserve=*/100).by_log, ElementsAre(1, 2, 3));
  EXPECT_THAT(PlanCatchUp(replicas, /*spare_bytes=*/-100, /*usable_reserve=*/0).by_log, IsEmpty());
}

TEST(CatchUpPlanTest, AReplicaThatCanAppendWhatItLacksKeepsItsData) {
  const OutdatedReplica replica{.log_bytes = 10, .snapshot_bytes = 50, .droppable_bytes = 60};
  EXPECT_EQ(PlanCatchUp({{1, replica}}, /*spare_bytes=*/0, /*usable_reserve=*/20).drop, std::nullopt);
  EXPECT_EQ(PlanCatchUp({{1, replica}}, /*spare_bytes=*/0, /*usable_reserve=*/0).drop, 1);
}

TEST(CatchUpPlanTest, TheReplicaThatGrowsLeastIsDroppedIfItsSnapshotNeedsThatAndThenFits) {
  const std::map<ShardId, OutdatedReplica> replicas = {{1, {.snapshot_bytes = 100, .droppable_bytes = 60}},
                                                       {2, {.snapshot_bytes = 50, .droppable_bytes = 20}}};
  const auto drop_with = [&](int64_t spare) { return PlanCatchUp(replicas, spare, /*usable_reserve=*/0).drop; };
  EXPECT_EQ(drop_with(29), std::nullopt);
  EXPECT_EQ(drop_with(40), 2);
  EXPECT_EQ(drop_with(50), 1);
  EXPECT_EQ(drop_with(100), std::nullopt);
}

TEST(CatchUpPlanTest, AFullNodeDropsSeveralStatesThatHaveShrunkIfTheyFreeEnoughTogether) {
  const OutdatedReplica shrunk{.snapshot_bytes = 1, .droppable_bytes = 40};
  EXPECT_EQ(PlanCatchUp({{1, shrunk}}, /*spare_bytes=*/-70, /*usable_reserve=*/0).drop, std::nullopt);
  EXPECT_EQ(PlanCatchUp({{1, shrunk}, {2, shrunk}}, /*spare_bytes=*/-70, /*usable_reserve=*/0).drop, 1);
}

}  // namespace
}  // namespace troupe
