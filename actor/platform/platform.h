// All that the actor library asks of the operating system. linux.cc, macos.cc and windows.cc implement it, and
// posix.cc has what the first two share. The build chooses among them, so no other file depends on the system.
//
// Only source files include this header, and it includes none of the system's: <windows.h> defines hundreds of macros.
//
// Read next: linux.cc, the only implementation that has every feature, and platform_test.cc, which all must pass.
#ifndef TROUPE_ACTOR_PLATFORM_PLATFORM_H_
#define TROUPE_ACTOR_PLATFORM_PLATFORM_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace troupe::platform {

// Sleep and barriers.

inline constexpr std::chrono::nanoseconds kNoTimeout = std::chrono::nanoseconds::max();

// Sleeps while `word` is `expected`. Returns false after the timeout, and may return true early, without a reason.
// Use this in place of std::atomic::wait, which loses wake-ups with MinGW's GCC 12.
bool WaitOnWord(std::atomic<uint32_t>& word, uint32_t expected, std::chrono::nanoseconds timeout);
// These wake threads that sleep on `word`. They use only its address, so the word may be gone by now.
void WakeOne(std::atomic<uint32_t>& word);
void WakeAll(std::atomic<uint32_t>& word);

// Whether this process may call ProcessBarrier. The answer never changes.
bool HasProcessBarrier();
// Acts as if each other thread of the process passed a full memory barrier during the call.
void ProcessBarrier();

// The time of std::chrono::steady_clock, or up to 10 ms before it where that is cheaper to read.
std::chrono::nanoseconds CoarseSteadyTime();

// Calls `callback` in the child of each later fork, on a system that has forks.
void CallInForkedChild(void (*callback)());

// The calling thread.

// Sets the name that debuggers and profilers show. Linux ignores a name of more than 15 bytes.
void SetThreadName(const std::string& name);
std::string ThreadName();

// Adds `nice` to the thread's niceness, as nice(1) counts it, as far as the system permits. Systems with only a few
// levels of priority look at the sign alone.
void AddThreadNiceness(int nice);

// The CPUs on which the thread may run, in ascending order. Empty on a system without CPU affinity.
std::vector<int> ThreadAffinity();
absl::Status SetThreadAffinity(const std::vector<int>& cpus);

// Calls `callback` when the thread ends, while its thread_local variables can still be read.
void CallAtThreadExit(void (*callback)());

// Returns the calling thread's own T, which is made on first use and destroyed when the thread ends. Use this in place
// of a thread_local variable with a destructor: MinGW before GCC 16 frees such a variable before it destroys it.
template <typename T>
T& ThreadLocal() {
  static constinit thread_local T* object = nullptr;
  if (object == nullptr) [[unlikely]] {
    object = new T;
    CallAtThreadExit([] { delete std::exchange(object, nullptr); });
  }
  return *object;
}

// Memory.

// Returns pages that no thread has touched, and that are never freed. Throws std::bad_alloc, as operator new does.
void* AllocateFreshPages(size_t bytes);

struct MappedFile {
  std::shared_ptr<const void> mapping;  // unmaps the file when its last owner is gone; null for an empty file
  std::span<const std::byte> bytes;
};

// Maps a regular file read-only, with the error codes of SharedBuffer::MapFile. An error's message is only its cause.
absl::StatusOr<MappedFile> MapFile(const std::string& path, size_t max_bytes);

// Errors of MapFile that read the same on all systems.
inline absl::Status NotARegularFileError(const char* kind) {
  return absl::InvalidArgumentError(absl::StrCat("it is a ", kind, ", not a regular file"));
}
inline absl::Status FileTooLargeError(size_t bytes, size_t max_bytes) {
  return absl::OutOfRangeError(absl::StrCat("it has ", bytes, " bytes, and max_bytes is ", max_bytes));
}

}  // namespace troupe::platform

#endif  // TROUPE_ACTOR_PLATFORM_PLATFORM_H_
