// The memory that an idle actor takes, measured in a process of its own, whose memory no other test has used before.
#include <malloc.h>
#include <unistd.h>

#include <atomic>
#include <fstream>
#include <thread>
#include <vector>

#include "actor/actor.h"
#include "actor/executor/thread_executor.h"
#include "gtest/gtest.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

struct Wake {
  std::atomic<int>* woken;
};
class Sleeper : public Actor<Sleeper> {
 public:
  void Handle(Wake wake, Context&) { ++*wake.woken; }
};

// Spawns sleepers. Each has handled a message when this function returns.
void SpawnSleepers(ActorSystem& system, int count, std::vector<Address<Sleeper>>& sleepers) {
  std::atomic<int> woken{0};
  for (int i = 0; i < count; ++i) {
    sleepers.push_back(system.Spawn<Sleeper>());
    sleepers.back().Tell(Wake{&woken});
    // Waits for most of the messages, so that actors are measured and not waiting messages.
    YieldUntil("most actors have woken", [&] { return i - woken <= 1000; });
  }
  YieldUntil("all actors have woken", [&] { return woken >= count; });
}

double ResidentBytes() {
  int64_t size = 0, resident = 0;
  std::ifstream("/proc/self/statm") >> size >> resident;
  return static_cast<double>(resident) * static_cast<double>(sysconf(_SC_PAGESIZE));
}

TEST(SpawnMemoryTest, AnIdleActorTakesAboutTwoHundredBytesAtMost) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "the sanitizers' memory is not ours";
#endif
  constexpr int kActors = 50'000;
  ThreadExecutor executor({.workers = 1});
  ActorSystem system(executor);
  std::vector<Address<Sleeper>> sleepers;
  sleepers.reserve(kActors + 1000);
  SpawnSleepers(system, 1000, sleepers);
  malloc_trim(0);
  const double before = ResidentBytes();
  SpawnSleepers(system, kActors, sleepers);
  const double each = (ResidentBytes() - before) / kActors - sizeof(sleepers[0]);
  // The bound leaves room for the table of all actors, which may have twice the entries that it needs, and for slabs
  // and pages that are not full.
  EXPECT_LE(each, 230);
  EXPECT_GE(each, 120) << "less than the actor's own object: something else was measured";
}

}  // namespace
}  // namespace troupe
