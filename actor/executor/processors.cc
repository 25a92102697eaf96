#include "actor/executor/processors.h"

#include <sched.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <thread>

#include "actor/executor/cgroup.h"

namespace troupe {
namespace {

uint64_t ProcessorsInAffinityMask() {
  // The call fails if the mask is smaller than the kernel's, which has at most 8,192 bits.
  std::array<cpu_set_t, 8192 / CPU_SETSIZE> mask = {};
  if (sched_getaffinity(0, sizeof(mask), mask.data()) != 0) return std::thread::hardware_concurrency();
  return CPU_COUNT_S(sizeof(mask), mask.data());
}

}  // namespace

int AvailableProcessors() {
  const uint64_t allowed = std::max<uint64_t>(ProcessorsInAffinityMask(), 1);
  return static_cast<int>(std::min(allowed, CgroupProcessorLimit().value_or(allowed)));
}

}  // namespace troupe
