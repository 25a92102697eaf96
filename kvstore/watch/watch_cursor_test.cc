#include "kvstore/watch/watch_cursor.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/watch/watch_tracker.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;

ShardMap ThreeSplitTo(int size) { return ShardMap::Founding(3).WithSize(size); }

absl::StatusOr<WatchSpec> Resume(const std::string& cursor, const ShardMap& map) {
  kv::v1::WatchRequest request;
  request.set_prefix(true);
  request.set_cursor(cursor);
  return ParseWatchRequest(request, "cluster", map);
}

std::string CursorAt(const ShardMap& map, const WatchProgress& progress) {
  return EncodeWatchCursor(WatchScope::Of({}, "cluster", map), progress);
}

TEST(WatchCursorTest, KeepsTheReleasedFormatUntilAShardSplits) {
  std::string bytes;
  ASSERT_TRUE(absl::WebSafeBase64Unescape(CursorAt(ThreeSplitTo(3), {{7, 8, 0}, {1, {{1, "m"}}}}), &bytes));
  // After the two hashes: 3 shards; 1 of them loaded, and the next through "m"; the positions.
  EXPECT_EQ(absl::BytesToHexString(bytes.substr(18)), "18032205080112016d2a03070800");
}

TEST(WatchCursorTest, DescendantsInheritThePositionAndTheKey) {
  const WatchSpec old = Resume(CursorAt(ThreeSplitTo(3), {{7, 8, 0}, {1, {{1, "m"}}}}), ThreeSplitTo(7)).value();
  WatchTracker tracker(old.scope, old.start);
  tracker.FollowSplits(ThreeSplitTo(7));
  const WatchSpec spec = Resume(tracker.Cursor([](ShardId) { return uint64_t{0}; }), ThreeSplitTo(7)).value();
  EXPECT_THAT(spec.start.positions, ElementsAre(7, 7, 7, 8, 8, 0, 0));
  std::vector<std::string> keys(spec.scope.size());
  for (size_t i = 0; i < keys.size(); ++i) keys[i] = spec.start.initial.LoadedThrough(spec.scope, i).value_or("all");
  EXPECT_THAT(keys, ElementsAre("all", "all", "all", "m", "m", "", ""));
}

TEST(WatchCursorTest, TheLargestOneIsAccepted) {
  const ShardMap map = ShardMap::Founding(1).WithSize(kBuckets);
  WatchProgress progress{std::vector<uint64_t>(kBuckets, UINT64_MAX)};
  for (ShardId shard = 0; shard < InitialLoad::kMaxPartialShards; ++shard) {
    progress.initial.partial[shard] = std::string(kMaxKeyBytes, 'k');
  }
  EXPECT_TRUE(Resume(CursorAt(map, progress), map).ok());
  progress.initial.partial[100] = "k";
  EXPECT_TRUE(absl::IsInvalidArgument(Resume(CursorAt(map, progress), map).status()));
}

TEST(WatchCursorTest, RejectsWhatNoWatchCanHaveSent) {
  const ShardMap map = ThreeSplitTo(4);
  const auto code = [&](const WatchProgress& progress) { return Resume(CursorAt(map, progress), map).status().code(); };
  EXPECT_EQ(code({{7, 7, 0, 0}, {0, {{0, "m"}}}}), absl::StatusCode::kOk);
  EXPECT_EQ(code({{7, 0, 0, 0}, {0, {{0, "m"}}}}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({{7, 7, 0, 0}, {0, {{0, std::nullopt}}}}), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(code({{7, 0, 0, 0}, {0, {{9999, "m"}}}}), absl::StatusCode::kInvalidArgument);
  const WatchProgress too_many{std::vector<uint64_t>(1000, 1), {1000}};
  EXPECT_TRUE(absl::IsOutOfRange(Resume(CursorAt(ShardMap::Founding(1000), too_many), map).status()));
}

TEST(WatchScopeTest, IndexesAreInSlotOrder) {
  for (WatchScope scope = WatchScope::Of({}, "cluster", ThreeSplitTo(3)); scope.size() < 30; scope.SplitNext()) {
    for (const ShardId shard : scope.map.shards()) {
      EXPECT_EQ(scope.IndexOf(shard), static_cast<size_t>(scope.map.PositionOf(shard)));
      EXPECT_EQ(scope.ShardAt(scope.IndexOf(shard)), shard);
    }
  }
}

}  // namespace
}  // namespace troupe
