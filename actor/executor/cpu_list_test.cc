#include "actor/executor/cpu_list.h"

#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(CpuListTest, NumbersAndRangesAreSortedAndMerged) {
  EXPECT_THAT(ParseCpuList("8, 0-2,1,8191").value(), ::testing::ElementsAre(0, 1, 2, 8, 8191));
  for (const std::string list : {"0", "0-1", "0-3,8,10-11", "0-8191"}) {
    EXPECT_EQ(FormatCpuList(ParseCpuList(list).value()), list);
  }
}

TEST(CpuListTest, AMalformedListIsRefusedWithThePartAtFault) {
  std::string endless = "0";
  for (int i = 0; i < kMaxCpus; ++i) endless += ",0";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", R"("" has an empty entry)"},
      {"0,,2", R"("0,,2" has an empty entry)"},
      {"0,x", R"("x" is neither a CPU number nor a range)"},
      {"-1", R"("-1" is neither a CPU number nor a range)"},
      {"+1", R"("+1" is neither a CPU number nor a range)"},
      {"1-", R"("1-" is neither a CPU number nor a range)"},
      {"1-2-3", R"("1-2-3" is neither a CPU number nor a range)"},
      {"0 1", R"("0 1" is neither a CPU number nor a range)"},
      {"\x1b[m", R"("\x1b[m" is neither a CPU number nor a range)"},
      {"3-1", R"("3-1" ends before it begins)"},
      {"0-8192", R"("0-8192" exceeds the highest CPU number, 8191)"},
      {"4294967296", R"("4294967296" exceeds the highest CPU number, 8191)"},
      {endless, "\"" + endless.substr(0, 32) + "...\" has more than 8192 entries"},
  };
  for (const auto& [list, error] : cases) EXPECT_EQ(ParseCpuList(list).status(), absl::InvalidArgumentError(error));
}

}  // namespace
}  // namespace troupe
