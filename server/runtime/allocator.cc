#include "server/runtime/allocator.h"

#include <sys/types.h>

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"

extern "C" {
// jemalloc reads this, if the program links it. Without its background thread, memory freed in a burst returns to the
// system only when the threads that freed it run again, and by default that takes 10 s. It is weak, so that a program
// can define its own.
[[gnu::weak]] const char* malloc_conf = "background_thread:true,dirty_decay_ms:1000";
// Reads and writes jemalloc's settings. It is null in a program without jemalloc.
[[gnu::weak]] int mallctl(const char* name, void* old_value, size_t* old_size, void* new_value, size_t new_size);
}

namespace troupe {
namespace {

// 128 ms at the smallest --memory. Shorter times save no more memory, and cost page faults.
constexpr uint64_t kMemoryPerDecayMillisecond = 2 << 20;

void LowerDecayTime(const std::string& setting, ssize_t milliseconds) {
  ssize_t current = 0;
  size_t size = sizeof current;
  // This fails for an arena that no thread has used yet.
  if (mallctl(setting.c_str(), &current, &size, nullptr, 0) != 0 || current <= milliseconds) return;
  mallctl(setting.c_str(), nullptr, nullptr, &milliseconds, sizeof milliseconds);
}

}  // namespace

void FitAllocatorToMemory(uint64_t memory_bytes) {
  unsigned arenas = 0;
  size_t size = sizeof arenas;
  if (mallctl == nullptr || mallctl("arenas.narenas", &arenas, &size, nullptr, 0) != 0) return;
  const auto milliseconds = static_cast<ssize_t>(memory_bytes / kMemoryPerDecayMillisecond);
  // This setting applies only to the arenas that are created later.
  LowerDecayTime("arenas.dirty_decay_ms", milliseconds);
  for (unsigned arena = 0; arena < arenas; ++arena) {
    LowerDecayTime(absl::StrCat("arena.", arena, ".dirty_decay_ms"), milliseconds);
  }
}

}  // namespace troupe
