#include "actor/executor/thread_platform.h"

#include <glog/logging.h>
#include <linux/futex.h>
#include <linux/membarrier.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>

namespace troupe {

bool ThreadPlatform::Wait(std::atomic<uint32_t>& word, uint32_t expected, Nanos timeout) {
  static_assert(sizeof(word) == sizeof(uint32_t));
  const auto whole = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec relative = {whole.count(), (timeout - whole).count()};
  const timespec* const limit = timeout == kForever ? nullptr : &relative;
  return syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, expected, limit, nullptr, 0) == 0 || errno != ETIMEDOUT;
}

void ThreadPlatform::Wake(std::atomic<uint32_t>& word) {
  syscall(SYS_futex, &word, FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0);
}

namespace {

// A process registers once; a fork has to do so again.
bool RegisterForBarriers() { return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0; }

}  // namespace

bool ThreadPlatform::HasBarrierOnAllCores() {
  static const bool registered = RegisterForBarriers();
  return registered;
}

void ThreadPlatform::BarrierOnAllCores() {
  const auto barrier = [] { return syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0; };
  CHECK(barrier() || (RegisterForBarriers() && barrier())) << "the kernel has lost membarrier(2)";
}

void ThreadPlatform::Yield() { sched_yield(); }

}  // namespace troupe
