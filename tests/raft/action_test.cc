// Any order of messages, writes, crashes and timeouts leaves every property of Raft standing. The tools are tested too:
// a seed gives a schedule, and a malformed script is refused.
#include <atomic>
#include <cstdlib>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "tests/mutants/raft.h"
#include "tests/raft/runner.h"
#include "tools/test_seeds.h"

namespace troupe::raft {
namespace {

// The number of schedules; the gate sets a larger one.
uint64_t Schedules() {
  const char* text = std::getenv("TROUPE_SCHEDULES");
  return text == nullptr ? 4000 / kFewerSeeds : std::strtoull(text, nullptr, 10);
}

TEST(ActionTest, NoScheduleViolatesAProperty) {
  const uint64_t schedules = Schedules();
  std::atomic<uint64_t> next{SeedOffset() + 1};
  std::mutex mutex;
  Coverage coverage;
  std::string violations;
  const auto work = [&] {
    Coverage mine;
    for (uint64_t seed = next++; seed <= SeedOffset() + schedules; seed = next++) {
      const std::optional<Failure> failure = RunSchedule(seed, {.coverage = &mine});
      if (!failure.has_value()) continue;
      std::lock_guard lock(mutex);
      violations += failure->violation.property + ": " + failure->violation.detail + "\n  " +
                    ReplayLine(seed, Mutant::kNone) + "\n";
    }
    std::lock_guard lock(mutex);
    coverage += mine;
  };
  std::thread other(work);
  work();
  other.join();
  EXPECT_EQ(violations, "");
  // A scheduler that does nothing would find nothing either.
  EXPECT_GT(coverage.leaders, 8 * schedules);
  EXPECT_GT(coverage.committed, 25 * schedules);
  EXPECT_GT(coverage.acknowledged, 12 * schedules);
  EXPECT_GT(coverage.reads, 4 * schedules);
  EXPECT_GT(coverage.changes, 3 * schedules);
  EXPECT_GT(coverage.replaced, schedules);
  EXPECT_GT(coverage.snapshots, schedules / 2);
  EXPECT_GT(coverage.restarts, 15 * schedules);
}

std::string ActionsOf(uint64_t seed) {
  std::string text;
  const auto failure = RunSchedule(seed, {.trace = [&text](const Action& action) { text += Print(action) + "\n"; }});
  EXPECT_FALSE(failure.has_value());
  return text;
}

TEST(ActionTest, TheSameSeedIsTheSameScheduleToTheLastAction) {
  for (uint64_t seed = 1; seed <= 20; ++seed) EXPECT_EQ(ActionsOf(seed), ActionsOf(seed)) << "seed " << seed;
  EXPECT_NE(ActionsOf(1), ActionsOf(2));
}

TEST(ActionTest, AScriptWithAWordThatIsNoneIsRefused) {
  EXPECT_TRUE(ParseScript("cluster voters=3 replicas=3  # a comment\n\ncampaign replica=1\n").has_value());
  EXPECT_FALSE(ParseScript("champaign replica=1\n").has_value());
  EXPECT_FALSE(ParseScript("deliver nothing from=1 to=2\n").has_value());
  EXPECT_FALSE(ParseScript("tick replica=one\n").has_value());
}

}  // namespace
}  // namespace troupe::raft
