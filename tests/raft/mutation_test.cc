// Tests the checks themselves: each bug of raft.patch, when planted, must be found by the schedules. Prints for each
// bug how many schedules that took and which property it violated.
#include <chrono>
#include <cstdint>
#include <iomanip>
#include <iostream>
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "tests/mutants/raft.h"
#include "tests/raft/runner.h"

namespace troupe::raft {
namespace {

using Clock = std::chrono::steady_clock;

bool IsFound(Mutant mutant, uint64_t most, Clock::time_point deadline) {
  const std::optional<Found> found = FindMutant(mutant, most, deadline);
  std::cout << "  " << std::left << std::setw(36) << NameOf(mutant) << std::right << std::setw(7);
  if (found.has_value()) {
    std::cout << found->schedules << "  " << found->violation.property << ": " << found->violation.detail << "\n";
  } else {
    std::cout << "-"
              << "  MISSED\n";
  }
  return found.has_value();
}

TEST(MutationTest, EachMutantThatIsEasyToFindIsFoundAtOnce) {
  const auto deadline = Clock::now() + std::chrono::seconds(60);
  for (Mutant mutant :
       {Mutant::kNoNoOp, Mutant::kAckOwnLastIndex, Mutant::kAckBeforeDurable, Mutant::kVoteForgotten,
        Mutant::kTwoVotesInATerm, Mutant::kVoteIgnoresLog, Mutant::kSoleVoterKeepsTerm, Mutant::kTwoChangesUnderWay,
        Mutant::kReadWithoutQuorum, Mutant::kNonVoterVoteCounted, Mutant::kSnapshotWithoutConfiguration,
        Mutant::kConfigurationKeptAfterTruncation, Mutant::kTruncatesOnEveryAppend, Mutant::kTermRegressesOnRestart}) {
    EXPECT_TRUE(IsFound(mutant, 2000, deadline)) << NameOf(mutant);
  }
}

TEST(MutationTest, EveryMutantIsFoundWithinThreeMinutes) {
  const auto begin = Clock::now();
  int missed = 0;
  for (int i = 1; i <= kMutants; ++i) {
    const Mutant mutant = static_cast<Mutant>(i);
    if (IsFound(mutant, 200'000, begin + std::chrono::seconds(180))) continue;
    ++missed;
    ADD_FAILURE() << NameOf(mutant) << " was missed";
  }
  std::cout << "raft.mutants.count " << kMutants << "\nraft.mutants_missed.count " << missed << "\n"
            << std::chrono::duration_cast<std::chrono::seconds>(Clock::now() - begin).count() << " s\n";
  EXPECT_GE(kMutants, 20);
}

// Plants a bug for as long as this object lives.
class Planting {
 public:
  explicit Planting(Mutant mutant) { planted_mutant = mutant; }
  ~Planting() { planted_mutant = Mutant::kNone; }
};

TEST(MutationTest, AFailingSeedIsMadeSmallAndItsScriptReplaysIt) {
  const Planting planting(Mutant::kVoteForgotten);
  std::optional<Failure> failure;
  for (uint64_t seed = 1; !failure.has_value(); ++seed) {
    ASSERT_LE(seed, 100u);
    failure = RunSchedule(seed, {.record = true});
  }

  const Failure small = Shrink(*failure);

  EXPECT_LE(small.script.actions.size(), 40u);
  EXPECT_LT(small.script.actions.size(), failure->script.actions.size());
  const std::string text = Print(small.script);
  const std::optional<Script> script = ParseScript(text);
  ASSERT_TRUE(script.has_value()) << text;
  EXPECT_EQ(Print(*script), text);
  const std::optional<Failure> replayed = RunScript(*script);
  ASSERT_TRUE(replayed.has_value()) << text;
  EXPECT_EQ(replayed->violation.property, failure->violation.property);
}

}  // namespace
}  // namespace troupe::raft
