// The machine as the workers' queues and their parking see it: atomics, locks, sleep, a clock. This platform is for
// production; the schedule explorer has its own (../testing/model_platform.h), with fibers for threads and a clock that
// does not run.
#ifndef TROUPE_ACTOR_EXECUTOR_THREAD_PLATFORM_H_
#define TROUPE_ACTOR_EXECUTOR_THREAD_PLATFORM_H_

#include <atomic>
#include <chrono>
#include <cstdint>

#include "actor/base/mutex.h"
#include "actor/base/spin_pause.h"

namespace troupe {

struct ThreadPlatform {
  template <typename T>
  using Atomic = std::atomic<T>;
  using Mutex = troupe::Mutex;
  using Nanos = std::chrono::nanoseconds;

  static constexpr Nanos kForever = Nanos::max();

  // Waits while the word is `expected`. Returns false after the timeout, and may return true early, without a reason.
  static bool Wait(std::atomic<uint32_t>& word, uint32_t expected, Nanos timeout);
  // Wakes one thread that waits at the word.
  static void Wake(std::atomic<uint32_t>& word);

  static Nanos Now() { return std::chrono::steady_clock::now().time_since_epoch(); }
  // Whether the kernel lets this process call BarrierOnAllCores. The answer never changes.
  static bool HasBarrierOnAllCores();
  // Acts as if each other thread of the process passed a full memory barrier during the call.
  static void BarrierOnAllCores();

  // Offers this core to other threads. <windows.h> has a macro named Yield.
  static void YieldCore();
  // Spends a short moment, so that a loop reads memory less often.
  static void Pause() {
    for (int i = 0; i < 8; ++i) internal::SpinPause();
  }
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_THREAD_PLATFORM_H_
