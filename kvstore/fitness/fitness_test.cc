#include <map>
#include <optional>
#include <set>

#include "gtest/gtest.h"
#include "kvstore/fitness/partition_detector.h"
#include "kvstore/fitness/slow_disk.h"
#include "kvstore/fitness/stuck_lanes.h"
#include "kvstore/storage/read_watchdog.h"

namespace troupe {
namespace {

TEST(SlowDiskTest, ADiskIsSlowWhenItTakesEightTimesAsLongAsEveryOther) {
  EXPECT_TRUE(IsSlowDisk(8001, {1000, 500}, /*was_slow=*/false));
  EXPECT_FALSE(IsSlowDisk(8000, {1000, 500}, /*was_slow=*/false));
  EXPECT_FALSE(IsSlowDisk(1999, {10}, /*was_slow=*/false)) << "fast enough, whatever the others do";
}

TEST(SlowDiskTest, ASlowDiskRecoversAtHalfTheThreshold) {
  EXPECT_TRUE(IsSlowDisk(4001, {1000}, /*was_slow=*/true));
  EXPECT_FALSE(IsSlowDisk(4000, {1000}, /*was_slow=*/true));
}

TEST(SlowDiskTest, UnknownTimesAreNotCompared) {
  EXPECT_FALSE(IsSlowDisk(50'000, {}, /*was_slow=*/true));
  EXPECT_FALSE(IsSlowDisk(50'000, {0, 0}, /*was_slow=*/false));
  EXPECT_TRUE(IsSlowDisk(50'000, {0, 1000}, /*was_slow=*/false));
}

TEST(ReadWatchdogTest, OnlyOneReadThatLastsCountsHoweverBusyTheDiskIs) {
  ReadWatchdog watchdog;
  std::optional<ReadWatchdog::Read> read;
  for (int i = 0; i < 5; ++i) {
    read.emplace(watchdog);
    EXPECT_EQ(watchdog.Look(), 0);
  }
  for (int looks = 1; looks < 5; ++looks) {
    const ReadWatchdog::Read another(watchdog);
    EXPECT_EQ(watchdog.Look(), looks);
  }
  read.reset();
  EXPECT_EQ(watchdog.Look(), 0);
}

class StuckLaneDetectorTest : public ::testing::Test {
 protected:
  // Returns whether the last look has found the lane to node 2 stuck.
  bool Look(int times = 1) {
    bool stuck = false;
    for (int i = 0; i < times; ++i) stuck = detector_.Look({{2, traffic_}}).contains(2);
    return stuck;
  }

  StuckLaneDetector detector_;
  StuckLaneDetector::Traffic traffic_ = {.sent = {50, 70}, .arrived = {3, 900}};
};

TEST_F(StuckLaneDetectorTest, ALaneIsStuckFromAFrameThatDoesNotArriveUntilAWhileAfterItsConnectionEnds) {
  EXPECT_FALSE(Look(20)) << "the counts of both ends need not agree";
  ++traffic_.sent[1];
  EXPECT_FALSE(Look(StuckLaneDetector::kLooksUntilStuck - 1));
  EXPECT_TRUE(Look());
  EXPECT_TRUE(Look(30));
  ++traffic_.losses[1];
  EXPECT_TRUE(Look(StuckLaneDetector::kLooksToLinger - 1));
  EXPECT_FALSE(Look());
}

TEST_F(StuckLaneDetectorTest, ASlowLaneWithAGrowingQueueIsNotStuck) {
  for (int i = 0; i < 10; ++i) {
    traffic_.sent[0] += 1000;
    EXPECT_FALSE(Look(StuckLaneDetector::kLooksUntilStuck - 1));
    ++traffic_.arrived[0];
    EXPECT_FALSE(Look());
  }
}

TEST(StuckLinksTest, TheEndWithMoreStuckLinksIsToBlame) {
  const Beats::Hearing stuck_to_3 = {{}, {}, {3}};
  EXPECT_TRUE(JudgeStuckLinks(1, {3}, {}).to_blame);
  EXPECT_TRUE(JudgeStuckLinks(3, {}, {{1, stuck_to_3}}).to_blame);
  EXPECT_FALSE(JudgeStuckLinks(2, {}, {{1, stuck_to_3}}).to_blame);
  EXPECT_FALSE(JudgeStuckLinks(1, {3}, {{2, stuck_to_3}}).to_blame);
  const StuckLinks of_3 = JudgeStuckLinks(3, {}, {{1, stuck_to_3}, {2, stuck_to_3}});
  EXPECT_TRUE(of_3.to_blame);
  EXPECT_EQ(of_3.peers, (std::set<uint32_t>{1, 2}));
}

// The view of node 1, whose peers are 2 and 3.
class PartitionDetectorTest : public ::testing::Test {
 protected:
  using Hearings = std::map<uint32_t, Beats::Hearing>;
  using Nodes = std::set<uint32_t>;

  // Returns the last result.
  Nodes Observe(const Hearings& hearings, Duration duration) {
    Nodes unreachable;
    for (const Instant end = now_ + duration; now_ < end; now_ = now_ + absl::Milliseconds(50)) {
      unreachable = detector_.Update(1, peers_, hearings, now_);
    }
    return unreachable;
  }

  const Hearings healthy_ = {{2, {{1, 3}, {}}}, {3, {{1, 2}, {}}}};
  const Hearings cut_from_2_ = {{3, {{1, 2}, {}}}};
  const Hearings cut_to_2_ = {{2, {{3}, {1}}}, {3, {{1, 2}, {}}}};
  const Hearings node_2_down_ = {{3, {{1}, {2}}}};
  Nodes peers_ = {2, 3};
  PartitionDetector detector_;
  Instant now_ = Instant() + absl::Hours(1);
};

TEST_F(PartitionDetectorTest, APeerThatHearsNobodyMakesNobodyUnfit) {
  EXPECT_EQ(Observe({{2, {{}, {1, 3}}}, {3, {{1, 2}, {}}}}, absl::Seconds(10)), Nodes());
}

TEST_F(PartitionDetectorTest, FindsACutInEitherDirectionAndItsEnd) {
  for (const Hearings& cut : {cut_from_2_, cut_to_2_}) {
    EXPECT_EQ(Observe(healthy_, absl::Seconds(3)), Nodes());
    EXPECT_EQ(Observe(cut, absl::Milliseconds(700)), Nodes());
    EXPECT_EQ(Observe(cut, absl::Milliseconds(200)), Nodes{2});
  }
  EXPECT_EQ(Observe(healthy_, absl::Seconds(3)), Nodes());
}

TEST_F(PartitionDetectorTest, ADeathAndARestartAreNoPartition) {
  Observe(healthy_, absl::Seconds(1));
  EXPECT_EQ(Observe(cut_from_2_, absl::Milliseconds(600)), Nodes()) << "node 3 has not noticed yet";
  EXPECT_EQ(Observe(node_2_down_, absl::Seconds(10)), Nodes());
  EXPECT_EQ(Observe(cut_to_2_, absl::Seconds(3)), Nodes()) << "node 2 is still connecting";
  EXPECT_EQ(Observe(cut_to_2_, absl::Seconds(2)), Nodes{2});
}

TEST_F(PartitionDetectorTest, ALossyLinkStaysPartitioned) {
  Observe(healthy_, absl::Seconds(1));
  ASSERT_EQ(Observe(cut_from_2_, absl::Seconds(1)), Nodes{2});
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(Observe(healthy_, absl::Seconds(1)), Nodes{2});
    EXPECT_EQ(Observe(cut_from_2_, absl::Milliseconds(100)), Nodes{2});
  }
}

TEST_F(PartitionDetectorTest, NodesThatSendNoListsProveNothing) {
  EXPECT_EQ(Observe({{2, {}}, {3, {{1, 2}, {}}}}, absl::Seconds(10)), Nodes());
  EXPECT_EQ(Observe({{3, {}}}, absl::Seconds(10)), Nodes());
}

TEST_F(PartitionDetectorTest, AnIsolatedNodeBlamesNoLink) {
  Observe(healthy_, absl::Seconds(1));
  EXPECT_EQ(Observe({}, absl::Seconds(10)), Nodes());
  EXPECT_EQ(Observe({{2, {{3}, {1}}}, {3, {{2}, {1}}}}, absl::Seconds(10)), Nodes());
}

TEST_F(PartitionDetectorTest, APeerThatLosesItsReplicasIsForgotten) {
  ASSERT_EQ(Observe(cut_from_2_, absl::Seconds(5)), Nodes{2});
  peers_ = {3};
  EXPECT_EQ(Observe(cut_from_2_, absl::Milliseconds(50)), Nodes());
}

}  // namespace
}  // namespace troupe
