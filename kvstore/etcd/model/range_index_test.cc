#include "kvstore/etcd/model/range_index.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace troupe::etcd {
namespace {

int Candidates(const RangeIndex<int>& index, const std::string& key) {
  int candidates = 0;
  index.VisitCandidates(key, [&candidates](int) { ++candidates; });
  return candidates;
}

TEST(RangeIndexTest, FindsEveryRangeThatContainsAKey) {
  std::vector<std::string> keys = {""};
  for (size_t i = 0; keys[i].size() < 2; ++i) {
    for (const char last : {'\0', 'a', 'b', '\xff'}) keys.push_back(keys[i] + last);
  }
  RangeIndex<int> index;
  for (const std::string& begin : keys) {
    for (const std::string& end : keys) {
      const KeyBounds bounds{begin, end};
      const auto handle = index.Add(bounds, 0);
      for (const std::string& key : keys) {
        if (key < begin || !bounds.EndsAfter(key)) continue;
        EXPECT_EQ(Candidates(index, key), 1);
      }
      index.Remove(handle);
    }
  }
}

TEST(RangeIndexTest, SkipsOtherKeysAndPrefixes) {
  RangeIndex<int> index;
  for (int i = 0; i < 1000; ++i) {
    const std::string key = absl::StrCat("/pods/", i);
    index.Add({key, key + '\0'}, i);
    index.Add({key + "/", key + "0"}, i);
  }
  EXPECT_EQ(Candidates(index, "/pods/123"), 1);
  EXPECT_EQ(Candidates(index, "/pods/123/a"), 1);
  EXPECT_EQ(Candidates(index, "/pods/1234"), 0);
}

}  // namespace
}  // namespace troupe::etcd
