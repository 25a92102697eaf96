// The processors and the memory that a node plans for. The main header of this module.
//
// Read next: budgets.h (how they are divided), actor/executor/cgroup.h (how limits are read).
#ifndef TROUPE_SERVER_RUNTIME_RESOURCES_H_
#define TROUPE_SERVER_RUNTIME_RESOURCES_H_

#include <cstdint>

#include "server/config/node_config.h"

namespace troupe {

struct Resources {
  int processors = 1;
  uint64_t memory_bytes = 0;
};

// What the machine, the CPU affinity and the cgroup allow this process.
Resources DetectResources();

// `detected`, with the settings `threads` and `memory` in place of its values where they are set. A list in
// `pin_threads` limits the detected processors.
Resources WithOverrides(Resources detected, const NodeConfig& config);

// Logs what the node plans for, and warns if that is more memory than it has, or too little.
void LogResources(const Resources& planned, const Resources& detected);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_RESOURCES_H_
