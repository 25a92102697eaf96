#include <map>
#include <set>

#include "gtest/gtest.h"
#include "kvstore/fitness/partition_detector.h"
#include "kvstore/fitness/slow_disk.h"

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
