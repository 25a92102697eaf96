#include "kvstore/keyspace/shard_map.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(ShardMapTest, AFoundingMapHasEqualContiguousRanges) {
  ShardMap map = ShardMap::Founding(64);
  EXPECT_EQ(map.size(), 64);
  EXPECT_EQ(map.epoch(), 1u);
  EXPECT_EQ(map.RangeOf(0), (SlotRange{0, 1023}));
  EXPECT_EQ(map.RangeOf(1), (SlotRange{1024, 2047}));
  EXPECT_EQ(map.RangeOf(63), (SlotRange{64512, 65535}));
  EXPECT_EQ(map.ShardOfSlot(0), 0);
  EXPECT_EQ(map.ShardOfSlot(1023), 0);
  EXPECT_EQ(map.ShardOfSlot(1024), 1);
  EXPECT_EQ(map.ShardOfSlot(65535), 63);
}

TEST(ShardMapTest, EverySlotHasOneShardWhateverTheirNumber) {
  for (int shards : {1, 2, 3, 7, 63, 64, 65, 100, 1000, 1023, 1024}) {
    ShardMap map = ShardMap::Founding(shards);
    int next = 0;
    for (int shard = 0; shard < shards; ++shard) {
      SlotRange range = map.RangeOf(static_cast<ShardId>(shard));
      ASSERT_EQ(range.first, next) << shards;
      ASSERT_EQ(range.first % (kSlots / kBuckets), 0) << "a cut inside a bucket, " << shards;
      ASSERT_EQ(map.ShardOfSlot(range.first), shard) << shards;
      ASSERT_EQ(map.ShardOfSlot(range.last), shard) << shards;
      next = range.last + 1;
    }
    ASSERT_EQ(next, kSlots) << shards;
  }
}

TEST(ShardMapTest, AKeysShardIsTheOneWithItsSlot) {
  ShardMap map = ShardMap::Founding(64);
  for (int i = 0; i < 1000; ++i) {
    std::string key = absl::StrCat("user:", i);
    SlotRange range = map.RangeOf(map.ShardOf(key));
    EXPECT_LE(range.first, SlotOf(key));
    EXPECT_GE(range.last, SlotOf(key));
  }
}

TEST(ShardMapTest, KeysSpreadEvenly) {
  constexpr int kKeys = 100'000, kShards = 64;
  ShardMap map = ShardMap::Founding(kShards);
  std::vector<int> keys(kShards);
  for (int i = 0; i < kKeys; ++i) ++keys[map.ShardOf(absl::StrCat("user:", i))];
  // A shard has 1,562 keys on average, with a standard deviation of 39. The test allows five deviations either way.
  auto [least, most] = std::minmax_element(keys.begin(), keys.end());
  EXPECT_GT(*least, 1562 - 200);
  EXPECT_LT(*most, 1562 + 200);
}

TEST(ShardMapTest, ListsChildrenInThePlaceOfTheirParent) {
  const ShardMap map = ShardMap::Founding(3).WithSize(7);
  EXPECT_EQ(map.shards(), (std::vector<ShardId>{9, 10, 4, 5, 6, 7, 8}));
  EXPECT_EQ(map.LiveShardsOf(0), (std::vector<ShardId>{9, 10, 4}));
  EXPECT_EQ(map.WithSize(4).LiveShardsOf(10), std::vector<ShardId>{3});
}

TEST(ShardMapTest, EachSplitReplacesOneShardByItsHalves) {
  for (const int founding : {1, 3, 7, 64}) {
    for (ShardMap map = ShardMap::Founding(founding); map.size() < map.max_size();) {
      const ShardId parent = map.next_to_split();
      const auto [low, high] = map.ChildrenOf(parent);
      std::vector<ShardId> expected = map.shards();
      expected.insert(expected.erase(expected.begin() + map.PositionOf(parent)), {low, high});

      map = map.WithSize(map.size() + 1);
      ASSERT_EQ(map.shards(), expected);
      ASSERT_TRUE(map.IsRetired(parent));
      ASSERT_EQ(map.RangeOf(parent), (SlotRange{map.RangeOf(low).first, map.RangeOf(high).last}));
      ASSERT_EQ(map.RangeOf(low).last + 1, map.RangeOf(high).first);
      for (const ShardId child : {low, high}) {
        ASSERT_EQ(map.ParentOf(child), parent);
        ASSERT_EQ(map.FirstSizeWith(child), map.size());
        ASSERT_EQ(map.ShardOfSlot(map.RangeOf(child).first), child);
        ASSERT_EQ(map.ShardOfSlot(map.RangeOf(child).last), child);
      }
    }
  }
}

TEST(ShardMapTest, ChecksCounts) {
  EXPECT_EQ(ShardMap::FromCounts(3, 768), ShardMap::Founding(3).WithSize(768));
  EXPECT_EQ(ShardMap::FromCounts(3, 769), std::nullopt);
  EXPECT_EQ(ShardMap::FromCounts(3, 2), std::nullopt);
  EXPECT_EQ(ShardMap::FromCounts(0, 0), std::nullopt);
}

TEST(ShardMapDeathTest, RefusesAnImpossibleNumberOfShards) {
  EXPECT_DEATH(ShardMap::Founding(0), "shards >= 1");
  EXPECT_DEATH(ShardMap::Founding(kBuckets + 1), "at least one bucket");
  EXPECT_DEATH(ShardMap::Founding(64).RangeOf(1984), "no split yields shard 1984");
}

}  // namespace
}  // namespace troupe
