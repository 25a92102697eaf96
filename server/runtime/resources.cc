#include "server/runtime/resources.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "actor/executor/cgroup.h"
#include "actor/executor/cpu_list.h"
#include "actor/executor/processors.h"
#include "server/config/setting_values.h"
#include "server/runtime/budgets.h"

namespace troupe {

Resources DetectResources() {
  const uint64_t physical = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * sysconf(_SC_PAGESIZE);
  return {.processors = AvailableProcessors(),
          .memory_bytes = std::min(physical, CgroupMemoryLimit().value_or(physical))};
}

Resources WithOverrides(Resources detected, const NodeConfig& config) {
  if (const absl::StatusOr<std::vector<int>> listed = ParseCpuList(config.pin_threads); listed.ok()) {
    detected.processors = std::min(detected.processors, static_cast<int>(listed->size()));
  }
  return {.processors = static_cast<int>(ParseCount(config.threads).value_or(detected.processors)),
          .memory_bytes = ParseSize(config.memory).value_or(detected.memory_bytes)};
}

void LogResources(const Resources& planned, const Resources& detected) {
  const uint64_t mib = planned.memory_bytes >> 20;
  LOG(INFO) << "sized for " << planned.processors << (planned.processors == 1 ? " processor" : " processors") << " and "
            << mib << " MiB of memory";
  LOG_IF(WARNING, planned.memory_bytes > detected.memory_bytes)
      << "--memory is " << mib << " MiB, but this process may use only " << (detected.memory_bytes >> 20)
      << " MiB and may be killed under load; lower --memory, or raise the limit";
  LOG_IF(WARNING, planned.memory_bytes < kSmallestPlannedMemory)
      << "this process may use only " << mib << " MiB of memory and may be killed under load; give it at least "
      << (kSmallestPlannedMemory >> 20) << " MiB";
}

}  // namespace troupe
