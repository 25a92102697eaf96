#include "kvstore/keyspace/limit_scale.h"

#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"

namespace troupe {
namespace {

SlotRange OneOf(int shards) { return ShardMap::Founding(shards).RangeOf(0); }

// Stored logs depend on these numbers.
TEST(LimitScaleTest, ItIsTheWidthIn64thsRoundedUp) {
  EXPECT_EQ(LimitScale::Of(OneOf(1)), (LimitScale{64, 64}));
  EXPECT_EQ(LimitScale::Of(OneOf(3)), (LimitScale{22, 22}));
  EXPECT_EQ(LimitScale::Of(OneOf(12)), (LimitScale{6, 6}));
  EXPECT_EQ(LimitScale::Of(OneOf(64)), LimitScale());
  EXPECT_EQ(LimitScale::Of(OneOf(1024)), LimitScale());
}

TEST(LimitScaleTest, MemoryOnlyLowersItAndNeverBelowOne) {
  EXPECT_EQ(LimitScale::Of(OneOf(3), SIZE_MAX), (LimitScale{22, 22}));
  EXPECT_EQ(LimitScale::Of(OneOf(3), 128 << 20), (LimitScale{22, 6}));
  EXPECT_EQ(LimitScale::Of(OneOf(3), 16 << 20), (LimitScale{3, 1}));
  EXPECT_EQ(LimitScale::Of(OneOf(1), 0), LimitScale());
}

}  // namespace
}  // namespace troupe
