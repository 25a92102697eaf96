// The parts of platform.h that are particular to macOS, from 14.4. posix.cc has the rest.
#include <glog/logging.h>
#include <pthread.h>
#include <pthread/qos.h>

#include <cerrno>

#include "actor/platform/platform.h"

// These are from <os/os_sync_wait_on_address.h>, which Zig's headers for macOS lack.
extern "C" {
int os_sync_wait_on_address(void* address, uint64_t value, size_t size, uint32_t flags);
int os_sync_wait_on_address_with_timeout(void* address, uint64_t value, size_t size, uint32_t flags, uint32_t clock,
                                         uint64_t timeout_nanos);
int os_sync_wake_by_address_any(void* address, size_t size, uint32_t flags);
int os_sync_wake_by_address_all(void* address, size_t size, uint32_t flags);
}

namespace troupe::platform {
namespace {

constexpr uint32_t kWithinProcess = 0;      // OS_SYNC_WAIT_ON_ADDRESS_NONE
constexpr uint32_t kMachAbsoluteTime = 32;  // OS_CLOCK_MACH_ABSOLUTE_TIME

}  // namespace

bool WaitOnWord(std::atomic<uint32_t>& word, uint32_t expected, std::chrono::nanoseconds timeout) {
  // The system refuses a timeout of 0 as invalid.
  if (timeout.count() <= 0) return word.load() != expected;
  const int result = timeout == kNoTimeout
                         ? os_sync_wait_on_address(&word, expected, sizeof(word), kWithinProcess)
                         : os_sync_wait_on_address_with_timeout(&word, expected, sizeof(word), kWithinProcess,
                                                                kMachAbsoluteTime, timeout.count());
  return result >= 0 || errno != ETIMEDOUT;
}

void WakeOne(std::atomic<uint32_t>& word) { os_sync_wake_by_address_any(&word, sizeof(word), kWithinProcess); }

void WakeAll(std::atomic<uint32_t>& word) { os_sync_wake_by_address_all(&word, sizeof(word), kWithinProcess); }

bool HasProcessBarrier() { return false; }

void ProcessBarrier() { LOG(FATAL) << "macOS has no barrier for all threads of a process"; }

std::chrono::nanoseconds CoarseSteadyTime() { return std::chrono::steady_clock::now().time_since_epoch(); }

void SetThreadName(const std::string& name) { pthread_setname_np(name.c_str()); }

void AddThreadNiceness(int nice) {
  // setpriority(2) would slow down the whole process here.
  if (nice != 0) pthread_set_qos_class_self_np(nice > 0 ? QOS_CLASS_UTILITY : QOS_CLASS_USER_INITIATED, 0);
}

std::vector<int> ThreadAffinity() { return {}; }

absl::Status SetThreadAffinity(const std::vector<int>& /*cpus*/) {
  return absl::UnimplementedError("macOS has no CPU affinity");
}

}  // namespace troupe::platform
