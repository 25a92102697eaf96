#include "server/http/recent_ids.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(RecentIdsTest, EachUserHasItsOwnIds) {
  RecentIds ids(10);
  EXPECT_TRUE(ids.Add("ada", "1"));
  EXPECT_TRUE(ids.Add("bob", "1"));
  EXPECT_FALSE(ids.Add("ada", "1"));
}

TEST(RecentIdsTest, AFullTableForgetsOnlyItsOldestId) {
  RecentIds ids(2);
  for (const char* id : {"1", "2", "3"}) EXPECT_TRUE(ids.Add("ada", id));
  EXPECT_FALSE(ids.Add("ada", "2"));
  EXPECT_FALSE(ids.Add("ada", "3"));
  EXPECT_TRUE(ids.Add("ada", "1"));
}

}  // namespace
}  // namespace troupe
