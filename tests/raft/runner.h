// Runs schedules by number, replays them, and makes failing ones small.
#ifndef TROUPE_TESTS_RAFT_RUNNER_H_
#define TROUPE_TESTS_RAFT_RUNNER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "tests/mutants/raft.h"
#include "tests/raft/action.h"
#include "tests/raft/checker.h"

namespace troupe::raft {

inline constexpr int kActionsPerSchedule = 1000;

struct Failure {
  Violation violation;
  Script script;  // ends with the action that violated the property; empty unless recorded
};

struct RunOptions {
  int actions = kActionsPerSchedule;
  bool record = false;
  std::function<void(const Action&)> trace;  // called before each action
  Coverage* coverage = nullptr;              // if set, the run's coverage is added to it
};
// Returns nullopt if all properties held.
std::optional<Failure> RunSchedule(uint64_t seed, const RunOptions& options = {});
std::optional<Failure> RunScript(const Script& script);

// Returns the same failure with a smaller script: without the actions that are not needed to violate the property.
Failure Shrink(const Failure& failure);

// Names are written as in the enum. MutantNamed returns empty if there is no mutant of that name.
std::string_view NameOf(Mutant mutant);
std::optional<Mutant> MutantNamed(std::string_view name);
inline constexpr int kMutants = static_cast<int>(Mutant::kStepDownKeepsLeading);  // kNone is not counted

// Plants the bug and runs schedules from seed 1 on until one finds it. Returns nullopt if `most` schedules did not find
// it, or the time is over.
struct Found {
  uint64_t schedules;
  Violation violation;
};
std::optional<Found> FindMutant(Mutant mutant, uint64_t most, std::chrono::steady_clock::time_point deadline);

// The command line that replays the schedule.
std::string ReplayLine(uint64_t seed, Mutant mutant);

}  // namespace troupe::raft

#endif  // TROUPE_TESTS_RAFT_RUNNER_H_
