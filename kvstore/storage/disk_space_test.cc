#include "kvstore/storage/disk_space.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

constexpr DiskReserve kReserve{.bytes = 100, .percent = 5};

TEST(DiskSpaceTest, TheReserveIsAPartOfTheDiskButNotLessThanItsBytes) {
  EXPECT_EQ(RoomOf({.free = 99, .total = 1000}, kReserve, DiskRoom::kEnough), DiskRoom::kLow);
  EXPECT_EQ(RoomOf({.free = 100, .total = 1000}, kReserve, DiskRoom::kEnough), DiskRoom::kEnough);
  EXPECT_EQ(RoomOf({.free = 499, .total = 10'000}, kReserve, DiskRoom::kEnough), DiskRoom::kLow);
  EXPECT_EQ(RoomOf({.free = 24, .total = 1000}, kReserve, DiskRoom::kEnough), DiskRoom::kNone);
}

TEST(DiskSpaceTest, AReserveThatFollowsTheDataStaysBetweenItsBytesAndItsPartOfTheDisk) {
  constexpr DiskReserve kFollowing{.bytes = 100, .percent = 5, .follows_data = true};
  EXPECT_EQ(ReservedBytes({.total = 100'000, .stored = 0}, kFollowing), 100u);
  EXPECT_EQ(ReservedBytes({.total = 100'000, .stored = 700}, kFollowing), 700u);
  EXPECT_EQ(ReservedBytes({.total = 100'000, .stored = 9000}, kFollowing), 5000u);
  EXPECT_EQ(ReservedBytes({.total = 1000, .stored = 700}, kFollowing), 100u);
  EXPECT_EQ(ReservedBytes({.total = 100'000, .stored = 700}, kReserve), 5000u);
}

TEST(DiskSpaceTest, TheSpareBytesAreExactlyWhatCanBeWrittenAboveTheReserve) {
  for (const bool follows_data : {false, true}) {
    const DiskReserve reserve{.bytes = 100, .percent = 5, .follows_data = follows_data};
    for (const uint64_t stored : {0, 40, 300, 700}) {
      for (uint64_t free = 0; free < 2000; free += 7) {
        const auto room_after = [&](uint64_t written) {
          return RoomOf({.free = free - written, .total = 10'000, .pending = 9, .stored = stored + written}, reserve,
                        DiskRoom::kEnough);
        };
        uint64_t fits = 0;
        while (fits < free && room_after(fits + 1) == DiskRoom::kEnough) ++fits;
        ASSERT_EQ(SpareBytes({.free = free, .total = 10'000, .pending = 9, .stored = stored}, reserve), fits)
            << "free " << free << ", stored " << stored << ", follows_data " << follows_data;
      }
    }
  }
}

TEST(DiskSpaceTest, WhatIsStillToBeWrittenCountsAsUsed) {
  EXPECT_EQ(RoomOf({.free = 150, .total = 1000, .pending = 60}, kReserve, DiskRoom::kEnough), DiskRoom::kLow);
  EXPECT_EQ(RoomOf({.free = 50, .total = 1000, .pending = 60}, kReserve, DiskRoom::kEnough), DiskRoom::kNone);
}

TEST(DiskSpaceTest, ADiskThatWasLowNeedsALittleMoreToBeWell) {
  EXPECT_EQ(RoomOf({.free = 110, .total = 1000}, kReserve, DiskRoom::kLow), DiskRoom::kLow);
  EXPECT_EQ(RoomOf({.free = 125, .total = 1000}, kReserve, DiskRoom::kLow), DiskRoom::kEnough);
}

}  // namespace
}  // namespace troupe
