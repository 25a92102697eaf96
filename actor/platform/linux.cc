// The parts of platform.h that are particular to Linux. posix.cc has the rest.
#include <glog/logging.h>
#include <linux/futex.h>
#include <linux/membarrier.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <ctime>
#include <system_error>

#include "actor/platform/platform.h"

namespace troupe::platform {
namespace {

// sched_getaffinity fails if the mask is smaller than the kernel's, so it has the most CPUs that Linux supports.
constexpr int kCpusInMask = 8192;
using AffinityMask = std::array<cpu_set_t, kCpusInMask / CPU_SETSIZE>;

bool Membarrier(int command) { return syscall(SYS_membarrier, command, 0, 0) == 0; }

}  // namespace

bool WaitOnWord(std::atomic<uint32_t>& word, uint32_t expected, std::chrono::nanoseconds timeout) {
  static_assert(sizeof(word) == sizeof(uint32_t));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  const timespec relative = {seconds.count(), (timeout - seconds).count()};
  const timespec* const limit = timeout == kNoTimeout ? nullptr : &relative;
  return syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, expected, limit, nullptr, 0) == 0 || errno != ETIMEDOUT;
}

void WakeOne(std::atomic<uint32_t>& word) { syscall(SYS_futex, &word, FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0); }

void WakeAll(std::atomic<uint32_t>& word) {
  syscall(SYS_futex, &word, FUTEX_WAKE_PRIVATE, INT_MAX, nullptr, nullptr, 0);
}

bool HasProcessBarrier() {
  static const bool registered = Membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED);
  return registered;
}

void ProcessBarrier() {
  if (Membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED)) return;
  // The child of a fork has to register again.
  CHECK(Membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED) && Membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED))
      << "the kernel has lost membarrier(2)";
}

std::chrono::nanoseconds CoarseSteadyTime() {
  timespec time = {};
  clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

void SetThreadName(const std::string& name) { pthread_setname_np(pthread_self(), name.c_str()); }

void AddThreadNiceness(int nice) {
  // On Linux a thread has a niceness of its own, and 0 means the calling thread.
  setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + nice);
}

std::vector<int> ThreadAffinity() {
  AffinityMask mask = {};
  std::vector<int> cpus;
  if (sched_getaffinity(0, sizeof(mask), mask.data()) != 0) return cpus;
  for (int cpu = 0; cpu < kCpusInMask; ++cpu) {
    if (CPU_ISSET_S(cpu, sizeof(mask), mask.data())) cpus.push_back(cpu);
  }
  return cpus;
}

absl::Status SetThreadAffinity(const std::vector<int>& cpus) {
  AffinityMask mask = {};
  for (const int cpu : cpus) CPU_SET_S(cpu, sizeof(mask), mask.data());
  if (sched_setaffinity(0, sizeof(mask), mask.data()) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(std::generic_category().message(errno));
}

}  // namespace troupe::platform
