#include "server/rpc/reconnect_rounds.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace troupe {
namespace {

TEST(ReconnectRoundsTest, ALongOutageCostsAClientSixConnectionsAMinute) {
  ReconnectRounds rounds;
  int64_t intervals = 0;
  const auto rounds_in = [&](int seconds) {
    int count = 0;
    for (int i = 0; i < 2 * seconds; ++i) count += rounds.Update(++intervals) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(rounds_in(5), 7);
  EXPECT_EQ(rounds_in(55), 8);
  EXPECT_EQ(rounds_in(60), 6);
}

TEST(ReconnectRoundsTest, OnlyOlderConnectionsLeaveAndOnlyDuringTheOutage) {
  ReconnectRounds rounds;
  const uint64_t before = rounds.current();
  EXPECT_FALSE(rounds.Update(1));
  EXPECT_TRUE(rounds.Update(2));
  const uint64_t during = rounds.current();
  EXPECT_TRUE(rounds.DueSince(before));
  EXPECT_FALSE(rounds.DueSince(during));
  EXPECT_FALSE(rounds.Update(0));
  EXPECT_FALSE(rounds.DueSince(before));
  EXPECT_TRUE(rounds.Update(2));
  EXPECT_TRUE(rounds.DueSince(during));
}

}  // namespace
}  // namespace troupe
