// Waits in tests that run on real threads.
#ifndef TROUPE_TOOLS_TEST_WAIT_H_
#define TROUPE_TOOLS_TEST_WAIT_H_

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <thread>

namespace troupe {

// Yields until `condition` holds. After two minutes it says what it has waited for, and aborts: it may be called on any
// thread, and a test that returned instead could not join the threads that are stuck.
template <typename Condition>
void YieldUntil(const char* what, Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(2);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) {
      std::fprintf(stderr, "timed out waiting until %s\n", what);
      std::abort();
    }
    std::this_thread::yield();
  }
}

}  // namespace troupe

#endif  // TROUPE_TOOLS_TEST_WAIT_H_
