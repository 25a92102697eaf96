#include "actor/executor/processors.h"

#include <algorithm>
#include <cstdint>
#include <thread>

#include "actor/executor/affinity.h"
#include "actor/executor/cgroup.h"

namespace troupe {

int AvailableProcessors() {
  uint64_t allowed = AllowedCpus().size();
  if (allowed == 0) allowed = std::max(std::thread::hardware_concurrency(), 1u);
  return static_cast<int>(std::min(allowed, CgroupProcessorLimit().value_or(allowed)));
}

}  // namespace troupe
