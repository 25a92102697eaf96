// Shards split by themselves as nodes join, but only while the cluster is healthy.
#include <string>

#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

class AutoSplitTest : public ::testing::Test {
 protected:
  AutoSplitTest() {
    cluster_.shards = 3;
    cluster_.placement = [](const std::string& node) {
      return PlacementSettings{.storage = node != "app", .auto_split = node == "n1"};
    };
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
  }

  bool Reaches(int shards, Duration limit = absl::Seconds(100)) {
    return cluster_.simulator().RunUntil([&] { return cluster_.shard_map().size() >= shards; }, limit);
  }

  SimCluster cluster_{1};
};

TEST_F(AutoSplitTest, AFourthStorageNodeBringsTwelveShardsAfterAMinute) {
  cluster_.Start("app");
  EXPECT_FALSE(Reaches(4));
  cluster_.Start("n4");
  EXPECT_FALSE(Reaches(4, absl::Seconds(59)));
  EXPECT_TRUE(Reaches(12));
  EXPECT_FALSE(Reaches(13));
}

TEST_F(AutoSplitTest, NoFurtherSplitBeginsWhileANodeIsDown) {
  cluster_.Start("n4");
  ASSERT_TRUE(Reaches(5));
  cluster_.Kill("n1");
  // The failure takes a moment to be noticed.
  EXPECT_FALSE(Reaches(7));
  cluster_.Start("n1");
  EXPECT_TRUE(Reaches(12));
}

TEST_F(AutoSplitTest, AnOperatorsNumberEndsThePlan) {
  cluster_.Start("n4");
  ASSERT_TRUE(Reaches(4));
  ASSERT_TRUE(cluster_.SplitTo(7));
  EXPECT_FALSE(Reaches(8));
}

}  // namespace
}  // namespace troupe::sim
