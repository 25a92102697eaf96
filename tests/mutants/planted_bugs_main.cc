// Runs the program's tests once with each planted bug from TROUPE_FIRST_BUG to TROUPE_LAST_BUG (mutants.h). Every bug
// must fail one of them.
#ifndef TROUPE_REPLICA_MUTANTS  // for the linter; Bazel defines all three
#define TROUPE_REPLICA_MUTANTS
#define TROUPE_FIRST_BUG kNone
#define TROUPE_LAST_BUG kNone
#endif

#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "gtest/gtest.h"
#include "kvstore/replica/mutants.h"

namespace {

// In a process of its own, since a bug may also end it.
bool TestsPass(troupe::ReplicaMutant bug) {
  const pid_t child = fork();
  if (child == 0) {
    troupe::planted_replica_mutant = bug;
    if (bug != troupe::ReplicaMutant::kNone) {
      if (std::freopen("/dev/null", "w", stdout) == nullptr) std::_Exit(EXIT_SUCCESS);
      GTEST_FLAG_SET(fail_fast, true);
      // The report must stay that of the run without a bug.
      testing::TestEventListeners& listeners = testing::UnitTest::GetInstance()->listeners();
      delete listeners.Release(listeners.default_xml_generator());
    }
    std::exit(RUN_ALL_TESTS());
  }
  int status = 0;
  return child < 0 ? bug != troupe::ReplicaMutant::kNone : waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace

int main(int argc, char** argv) {
  using troupe::ReplicaMutant;
  testing::InitGoogleTest(&argc, argv);
  if (!TestsPass(ReplicaMutant::kNone)) return EXIT_FAILURE;
  const int first = static_cast<int>(ReplicaMutant::TROUPE_FIRST_BUG);
  const int end = static_cast<int>(ReplicaMutant::TROUPE_LAST_BUG) + 1;
  int missed = 0;
  for (int bug = first; bug < end; ++bug) {
    if (!TestsPass(static_cast<ReplicaMutant>(bug))) continue;
    std::cerr << "no test has found bug " << bug << " of mutants.h\n";
    ++missed;
  }
  std::cerr << end - first - missed << " of " << end - first << " planted bugs were found\n";
  return missed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
