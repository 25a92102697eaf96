#include "actor/executor/thread_platform.h"

#include <thread>

#include "actor/platform/platform.h"

namespace troupe {

static_assert(ThreadPlatform::kForever == platform::kNoTimeout);

bool ThreadPlatform::Wait(std::atomic<uint32_t>& word, uint32_t expected, Nanos timeout) {
  return platform::WaitOnWord(word, expected, timeout);
}

void ThreadPlatform::Wake(std::atomic<uint32_t>& word) { platform::WakeOne(word); }

bool ThreadPlatform::HasBarrierOnAllCores() { return platform::HasProcessBarrier(); }

void ThreadPlatform::BarrierOnAllCores() { platform::ProcessBarrier(); }

void ThreadPlatform::YieldCore() { std::this_thread::yield(); }

}  // namespace troupe
