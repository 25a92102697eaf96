// The CPU and memory limits that Linux control groups (v1 or v2) put on this process. A limit of any ancestor applies
// too, so the lowest one counts. Files that are missing or cannot be parsed mean no limit.
#ifndef TROUPE_ACTOR_EXECUTOR_CGROUP_H_
#define TROUPE_ACTOR_EXECUTOR_CGROUP_H_

#include <cstdint>
#include <optional>
#include <string>

namespace troupe {

// The CPU quota in processors, rounded up. `root` is put before every path, for tests.
std::optional<uint64_t> CgroupProcessorLimit(const std::string& root = "");

// The bytes at which the kernel kills the process (memory.max) or throttles it (memory.high).
std::optional<uint64_t> CgroupMemoryLimit(const std::string& root = "");

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_CGROUP_H_
