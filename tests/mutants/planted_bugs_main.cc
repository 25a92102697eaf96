// Runs the program's tests once with each planted bug in the range TROUPE_BUGS. Every bug must fail one of them.
#ifndef TROUPE_BUGS  // for the linter; mutant_test defines it
#define TROUPE_BUGS ReplicaMutant::kNone, ReplicaMutant::kNone
#endif

#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "gtest/gtest.h"
#include "tests/mutants/activation.h"
#include "tests/mutants/etcd.h"
#include "tests/mutants/raft.h"
#include "tests/mutants/replica.h"
#include "tests/mutants/split.h"

namespace troupe {
namespace {

[[maybe_unused]] void Plant(durable::ActorMutant bug) { durable::planted_actor_mutant = bug; }
[[maybe_unused]] void Plant(etcd::OwnerMutant bug) { etcd::planted_owner_mutant = bug; }
[[maybe_unused]] void Plant(raft::Mutant bug) { raft::planted_mutant = bug; }
[[maybe_unused]] void Plant(ReplicaMutant bug) { planted_replica_mutant = bug; }
[[maybe_unused]] void Plant(SplitMutant bug) { planted_split_mutant = bug; }

// In a process of its own, since a bug may also end it.
template <typename Bug>
bool TestsPass(Bug bug) {
  const pid_t child = fork();
  if (child == 0) {
    Plant(bug);
    if (bug != Bug::kNone) {
      if (std::freopen("/dev/null", "w", stdout) == nullptr) std::_Exit(EXIT_SUCCESS);
      GTEST_FLAG_SET(fail_fast, true);
      // The report must stay that of the run without a bug.
      testing::TestEventListeners& listeners = testing::UnitTest::GetInstance()->listeners();
      delete listeners.Release(listeners.default_xml_generator());
    }
    std::exit(RUN_ALL_TESTS());
  }
  int status = 0;
  return child < 0 ? bug != Bug::kNone : waitpid(child, &status, 0) == child && status == 0;
}

template <typename Bug>
bool FindsEach(Bug first, Bug last) {
  if (!TestsPass(Bug::kNone)) return false;
  int found = 0;
  int tried = 0;
  for (int bug = static_cast<int>(first); bug <= static_cast<int>(last); ++bug, ++tried) {
    if (TestsPass(static_cast<Bug>(bug))) {
      std::cerr << "no test has found bug " << bug << " of its list in tests/mutants/\n";
    } else {
      ++found;
    }
  }
  std::cerr << found << " of " << tried << " planted bugs were found\n";
  return found > 0 && found == tried;
}

bool FindsAll() { return FindsEach(TROUPE_BUGS); }

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return troupe::FindsAll() ? EXIT_SUCCESS : EXIT_FAILURE;
}
