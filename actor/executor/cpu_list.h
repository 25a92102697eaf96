// Lists of CPU numbers in the format of taskset and cpusets, such as "0-3,8". A CPU is a hardware thread.
#ifndef TROUPE_ACTOR_EXECUTOR_CPU_LIST_H_
#define TROUPE_ACTOR_EXECUTOR_CPU_LIST_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// Linux supports no more CPUs.
inline constexpr int kMaxCpus = 8192;

// Returns the numbers in ascending order, each once. Fails with kInvalidArgument, which names the part at fault.
absl::StatusOr<std::vector<int>> ParseCpuList(const std::string& text);

// `cpus` must be in ascending order.
std::string FormatCpuList(const std::vector<int>& cpus);

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_CPU_LIST_H_
