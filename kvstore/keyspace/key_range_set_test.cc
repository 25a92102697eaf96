#include "kvstore/keyspace/key_range_set.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

namespace troupe {
namespace {

TEST(KeyRangeSetTest, ContainsARangeIfEachOfItsKeysIsInOneOfTheGivenRanges) {
  // Bounds are the letters a to h. The key z stands for all that lie beyond them.
  const std::string letters = "abcdefgh";
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must be reproducible
  const auto letter = [&] { return letters.substr(random() % letters.size(), 1); };
  const auto range = [&] { return KeyBounds{letter(), random() % 8 == 0 ? "" : letter()}; };
  const auto has = [](const KeyBounds& keys, const std::string& key) {
    return keys.begin <= key && keys.EndsAfter(key);
  };
  for (int round = 0; round < 5000; ++round) {
    std::vector<KeyBounds> given(random() % 5);
    std::ranges::generate(given, range);
    const KeyBounds asked = range();
    const bool expected = std::ranges::all_of(letters + "z", [&](char c) {
      const std::string key(1, c);
      const bool counts = has(asked, key) || key == asked.begin;
      return !counts || std::ranges::any_of(given, [&](const KeyBounds& keys) { return has(keys, key); });
    });
    ASSERT_EQ(KeyRangeSet(given).Contains(asked), expected) << "round " << round;
  }
}

}  // namespace
}  // namespace troupe
