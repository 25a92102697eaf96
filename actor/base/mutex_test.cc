#include "actor/base/mutex.h"

#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <type_traits>
#include <vector>

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

static_assert(std::is_standard_layout_v<Mutex> &&
              std::is_trivially_destructible_v<std::mutex> == std::is_trivially_destructible_v<Mutex>);
// Like a std::mutex, it needs no code before main. With MinGW, both do.
template <typename T>
concept HasConstantInitializer = requires {
  typename std::bool_constant<(static_cast<void>(T()), true)>;
};
Mutex before_main;  // GCC 12 evaluates a defaulted constructor in a concept only after its first use
static_assert(HasConstantInitializer<Mutex> == HasConstantInitializer<std::mutex>);

TEST(MutexTest, OneThreadAtATimeIsInside) {
  constexpr int kThreads = 4;
  constexpr int kRounds = 20000;
  int count = 0;
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&count] {
      for (int round = 0; round < kRounds; ++round) {
        MutexLock lock(before_main);
        ++count;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(count, kThreads * kRounds);
}

// Returns whether another thread could take the lock now.
bool IsFree(Mutex& mutex) {
  bool free = false;
  std::thread([&] {
    // Mutex has no try_lock, since only tests need one; the std::mutex inside has.
    auto& inside = reinterpret_cast<std::mutex&>(mutex);
    free = inside.try_lock();
    if (free) inside.unlock();
  }).join();
  return free;
}

TEST(MutexTest, ALockHoldsUntilItsEnd) {
  Mutex mutex;
  {
    MutexLock lock(mutex);
    EXPECT_FALSE(IsFree(mutex));
  }
  EXPECT_TRUE(IsFree(mutex));
}

TEST(MutexTest, AReleasableLockMayEndBefore) {
  Mutex mutex;
  {
    ReleasableMutexLock lock(mutex);
    EXPECT_FALSE(IsFree(mutex));
    lock.Unlock();
    EXPECT_TRUE(IsFree(mutex));
  }
  { ReleasableMutexLock lock(mutex); }
  EXPECT_TRUE(IsFree(mutex));
}

TEST(MutexTest, AnUnlockTakesTheLockAgainAtItsEnd) {
  Mutex mutex;
  MutexLock lock(mutex);
  {
    MutexUnlock unlock(mutex);
    EXPECT_TRUE(IsFree(mutex));
  }
  EXPECT_FALSE(IsFree(mutex));
}

TEST(CondVarTest, AWaiterWakesWhenItsConditionIsTrue) {
  Mutex mutex;
  CondVar changed;
  int turn = 0;
  std::thread other([&] {
    MutexLock lock(mutex);
    changed.Wait(mutex, [&] { return turn == 1; });
    turn = 2;
    changed.NotifyOne();
  });
  {
    MutexLock lock(mutex);
    turn = 1;
    changed.NotifyAll();
    while (turn != 2) changed.Wait(mutex);
  }
  other.join();
  EXPECT_TRUE(IsFree(mutex));
}

TEST(CondVarTest, AWaitEndsAtItsDeadline) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  EXPECT_FALSE(never.WaitUntil(mutex, Clock::time_point()));
  const Clock::time_point soon = Clock::now() + std::chrono::milliseconds(1);
  EXPECT_FALSE(never.WaitUntil(mutex, soon, [] { return false; }));
  EXPECT_GE(Clock::now(), soon);
  EXPECT_FALSE(never.WaitFor(mutex, std::chrono::nanoseconds(0), [] { return false; }));
  EXPECT_FALSE(IsFree(mutex));
}

TEST(CondVarTest, ATrueConditionNeedsNoTime) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  never.Wait(mutex, [] { return true; });
  EXPECT_TRUE(never.WaitUntil(mutex, Clock::time_point(), [] { return true; }));
  EXPECT_TRUE(never.WaitFor(mutex, std::chrono::nanoseconds(0), [] { return true; }));
}

TEST(CondVarTest, AWaitForATimeIsWokenBefore) {
  Mutex mutex;
  CondVar changed;
  bool done = false;
  std::thread other([&] {
    MutexLock lock(mutex);
    done = true;
    changed.NotifyOne();
  });
  {
    MutexLock lock(mutex);
    EXPECT_TRUE(changed.WaitFor(mutex, std::chrono::minutes(10), [&] { return done; }));
  }
  other.join();
}

}  // namespace
}  // namespace troupe
