#include "kvstore/etcd/key_cover.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {
namespace {

bool IsCovered(const KeyCover& cover, const std::string& key) {
  return std::ranges::any_of(cover.ranges(), [&key](const KeyBounds& range) { return InBounds(range, key); });
}

TEST(KeyCoverTest, JoinsOverlappingRanges) {
  KeyCover cover;
  for (const KeyBounds& keys : {KeyBounds{"e", "g"}, {"x", ""}, {"a", "c"}, {"b", "f"}, {"w", "y"}, {"k", "l"}}) {
    cover.Add(keys);
  }
  std::string text;
  for (const KeyBounds& range : cover.ranges()) absl::StrAppend(&text, range.begin, "-", range.end, " ");
  EXPECT_EQ(text, "a-g k-l w- ");
}

TEST(KeyCoverTest, StaysSmallWithoutTakingInOtherPrefixes) {
  KeyCover cover;
  const auto key = [](int i) { return absl::StrCat(i % 2 == 0 ? "a/" : "c/", i, std::string(i, 'x')); };
  for (int i = 0; i < 500; ++i) cover.Add(BoundsOfRange(key(i), ""));
  for (int i = 0; i < 500; ++i) EXPECT_TRUE(IsCovered(cover, key(i))) << i;
  EXPECT_FALSE(IsCovered(cover, "b/1"));
  EXPECT_EQ(cover.ranges().size(), KeyCover::kMaxRanges);
  for (const KeyBounds& range : cover.ranges()) {
    EXPECT_LE(std::max(range.begin.size(), range.end.size()), KeyCover::kMaxBoundBytes);
  }
}

}  // namespace
}  // namespace troupe::etcd
