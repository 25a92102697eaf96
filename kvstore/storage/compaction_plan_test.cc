#include "kvstore/storage/compaction_plan.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

// A table named after its key range, as in "az".
TableFile Keys(const std::string& range, uint64_t bytes) { return {range, range.substr(0, 1), range.substr(1), bytes}; }

std::string Planned(const TableLevels& levels, uint64_t budget) {
  const std::optional<CompactionStep> step = PlanCompaction(levels, budget);
  if (!step.has_value()) return "nothing";
  std::string text;
  for (const std::string& input : step->inputs) text += input + " ";
  text += "to " + std::to_string(step->output_level);
  for (const std::string& key : step->split_at) text += " |" + key;
  return text;
}

std::vector<TableFile> LastLevel() { return {Keys("ac", 10), Keys("df", 10), Keys("gi", 10)}; }

TEST(CompactionPlanTest, AWideTableIsMergedIfThatFitsAndSplitOtherwise) {
  const TableLevels levels = {{Keys("bh", 2)}, {}, LastLevel()};
  EXPECT_EQ(Planned(levels, 32), "bh ac df gi to 2");
  EXPECT_EQ(Planned(levels, 31), "bh to 1 |d |g");
  EXPECT_EQ(Planned(levels, 1), "nothing");
}

TEST(CompactionPlanTest, ATableIsSplitOnlyOnce) {
  TableLevels levels = {{}, {Keys("bh", 2)}, LastLevel()};
  EXPECT_EQ(Planned(levels, 15), "bh to 1 |d |g");
  levels[1][0].was_split = true;
  EXPECT_EQ(Planned(levels, 15), "nothing");
}

TEST(CompactionPlanTest, AStepThatDoesNotFitHoldsUpNoOther) {
  EXPECT_EQ(Planned({{Keys("az", 9)}, {Keys("ab", 9), Keys("de", 1)}, LastLevel()}, 15), "de df to 2");
}

TEST(CompactionPlanTest, NoTableOvertakesAnOlderOneInLevelZero) {
  TableLevels levels = {{Keys("ab", 5), Keys("ac", 5), Keys("ad", 1)}, {}};
  EXPECT_EQ(Planned(levels, 7), "ab to 1");
  levels[0][0].busy = true;
  EXPECT_EQ(Planned(levels, 99), "nothing");
}

TEST(CompactionPlanTest, NeighboursWithACommonKeyCountTogether) {
  const TableLevels levels = {{}, {Keys("ab", 1)}, {Keys("ac", 10), Keys("cf", 10)}};
  EXPECT_EQ(Planned(levels, 20), "nothing");
  EXPECT_EQ(Planned(levels, 21), "ab ac cf to 2");
}

TEST(CompactionPlanTest, OnlyTablesThatSpanAnEndOfARangeAreSplitAroundIt) {
  TableLevels levels = {{Keys("az", 1)}, LastLevel()};
  const auto split = [&](const std::string& begin, const std::string& end, uint64_t budget = 10) {
    std::string tables;
    for (const CompactionStep& step : PlanSplitsAround(levels, begin, end, budget)) {
      EXPECT_EQ(step.output_level, 1);
      EXPECT_EQ(step.split_at, (std::vector{begin, end}));
      for (const std::string& input : step.inputs) tables += input + " ";
    }
    return tables;
  };
  EXPECT_EQ(split("b", "i"), "ac gi ");
  EXPECT_EQ(split("d", "g"), "");
  EXPECT_EQ(split("b", "i", /*budget=*/9), "");
  levels[1][0].busy = true;
  levels[1][2].has_deletions = true;
  EXPECT_EQ(split("b", "i"), "");
}

TEST(CompactionPlanTest, TheLastLevelIsRewrittenOnlyForDeletionsAndOnlyOnce) {
  TableLevels levels = {{}, LastLevel()};
  EXPECT_EQ(Planned(levels, 99), "nothing");
  levels[1][1].has_deletions = true;
  EXPECT_EQ(Planned(levels, 99), "df to 1");
  levels[1][1].was_merged = true;
  EXPECT_EQ(Planned(levels, 99), "nothing");
}

}  // namespace
}  // namespace troupe
