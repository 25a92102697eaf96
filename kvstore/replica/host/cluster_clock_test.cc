#include "kvstore/replica/host/cluster_clock.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

Instant At(int64_t millis) { return Instant::FromNanos((millis + 1000) * 1'000'000); }

TEST(ClusterClockTest, CountsOnFromWhatTheNodeKnewBefore) {
  ClusterClock clock(500);
  EXPECT_EQ(clock.Now(At(0)), 500);
  EXPECT_EQ(clock.Now(At(70)), 570);
  EXPECT_EQ(clock.Now(At(1070)), 1570);
}

TEST(ClusterClockTest, TimeThatOthersHaveCountedIsNotCountedAgain) {
  ClusterClock clock;
  EXPECT_EQ(clock.Now(At(0)), 0);
  // Another node began with the same 0, and its time comes after 100 ms.
  clock.AtLeast(100, At(100));
  EXPECT_EQ(clock.Now(At(100)), 100);
  clock.AtLeast(150, At(200));
  EXPECT_EQ(clock.Now(At(250)), 250) << "this node has counted more";
  clock.AtLeast(1000, At(260));
  EXPECT_EQ(clock.Now(At(270)), 1010);
}

TEST(ClusterClockTest, AJumpIsNoTimeAndItNeverGoesBack) {
  ClusterClock clock;
  EXPECT_EQ(clock.Now(At(0)), 0);
  EXPECT_EQ(clock.Now(At(3'600'000)), 0) << "nobody knows whether this time has passed";
  EXPECT_EQ(clock.Now(At(3'600'010)), 10);
  EXPECT_EQ(clock.Now(At(3'600'005)), 10) << "a thread that comes a little late";
  EXPECT_EQ(clock.Now(At(3'600'020)), 20);
  EXPECT_EQ(clock.Now(At(20)), 20);
  EXPECT_EQ(clock.Now(At(30)), 30);
}

TEST(ClusterClockTest, KnowsForASecondThatTheNodeStoodStill) {
  ClusterClock clock;
  clock.AtLeast(7, At(0));
  for (int i = 1; i <= 20; ++i) clock.AtLeast(7, At(i * 150));
  EXPECT_FALSE(clock.HasJustWoken(At(3000)));
  EXPECT_TRUE(clock.HasJustWoken(At(63'000)));
  EXPECT_TRUE(clock.HasJustWoken(At(63'500)));
  EXPECT_FALSE(clock.HasJustWoken(At(64'000)));
}

TEST(ClusterClockTest, JunkIsNotTakenOver) {
  ClusterClock clock;
  EXPECT_EQ(clock.Now(At(0)), 0);
  clock.AtLeast(UINT64_MAX, At(5));
  EXPECT_EQ(clock.Now(At(10)), 10);
}

}  // namespace
}  // namespace troupe
