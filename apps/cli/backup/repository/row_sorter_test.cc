#include "apps/cli/backup/repository/row_sorter.h"

#include <map>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(RowSorterTest, KeepsTheFirstOfEachRowHoweverManyRunsThereAre) {
  using Name = std::pair<uint32_t, std::string>;
  using Content = std::tuple<std::string, uint64_t, uint64_t>;
  // The smallest limit gives more than 32 * 32 runs, so merged runs are merged again.
  for (const size_t max_memory_bytes : {100, 5'000, 8 << 20}) {
    std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a failure must be reproducible
    RowSorter sorter(max_memory_bytes);
    std::map<Name, Content> expected;
    for (uint64_t i = 0; i < 2'500; ++i) {
      const Name name(random() % 3, std::string(random() % 3, static_cast<char>(random())));
      const std::string value(i % 1'000 == 0 ? 600'000 : random() % 20, 'v');
      expected.try_emplace(name, value, i, i % 7);
      ASSERT_EQ(sorter.Add({name.first, name.second, value, i, i % 7}), absl::OkStatus());
    }
    ASSERT_EQ(sorter.Finish(), absl::OkStatus());
    for (int twice = 0; twice < 2; ++twice) {
      std::vector<std::pair<Name, Content>> found;
      const auto take = [&found](const RowSorter::Row& row) {
        found.emplace_back(Name(row.kind, row.key), Content(row.value, row.version, row.ttl_ms));
        return absl::OkStatus();
      };
      ASSERT_EQ(sorter.Read(take), absl::OkStatus());
      EXPECT_TRUE(found == (std::vector<std::pair<Name, Content>>(expected.begin(), expected.end())))
          << max_memory_bytes;
    }
  }
}

}  // namespace
}  // namespace troupe
