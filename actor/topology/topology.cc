#include "actor/topology/topology.h"

#include <hwloc.h>

#include <cerrno>
#include <memory>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

absl::Status HwlocError() {
  const std::string cause = std::generic_category().message(errno);
  return absl::UnavailableError(absl::StrCat("hwloc cannot read the CPU topology: ", cause, "; is /sys mounted?"));
}

// The first NUMA node of the smallest part of the machine that contains the CPU and has memory.
int NumaNodeOf(hwloc_obj_t object) {
  while (object != nullptr && object->type != HWLOC_OBJ_NUMANODE) {
    object = object->memory_arity > 0 ? object->memory_first_child : object->parent;
  }
  return object == nullptr ? 0 : static_cast<int>(object->os_index);
}

// Reads this machine if `synthetic` is null.
absl::StatusOr<CpuTopology> LoadTopology(const char* synthetic) {
  hwloc_topology_t machine = nullptr;
  if (hwloc_topology_init(&machine) != 0) return HwlocError();
  const std::unique_ptr<hwloc_topology, void (*)(hwloc_topology_t)> owner(machine, hwloc_topology_destroy);
  if (synthetic != nullptr && hwloc_topology_set_synthetic(machine, synthetic) != 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", absl::CHexEscape(synthetic), "\" is not a synthetic topology, such as package:2 [numa] core:32 pu:2"));
  }
  // Without the flag, hwloc would run this thread on each CPU in turn, also on those that taskset has excluded.
  if (hwloc_topology_set_flags(machine, HWLOC_TOPOLOGY_FLAG_DONT_CHANGE_BINDING) != 0) return HwlocError();
  if (hwloc_topology_load(machine) != 0) return HwlocError();

  CpuTopology topology;
  for (hwloc_obj_t cpu = hwloc_get_obj_by_type(machine, HWLOC_OBJ_PU, 0); cpu != nullptr; cpu = cpu->next_cousin) {
    // The system's core numbers repeat in each socket, so a core gets the number of its first CPU.
    const hwloc_obj* const core = hwloc_get_ancestor_obj_by_type(machine, HWLOC_OBJ_CORE, cpu);
    topology.push_back({.cpu = static_cast<int>(cpu->os_index),
                        .core = hwloc_bitmap_first(core != nullptr ? core->cpuset : cpu->cpuset),
                        .numa_node = NumaNodeOf(cpu)});
  }
  return topology;
}

}  // namespace

absl::StatusOr<CpuTopology> ReadCpuTopology() { return LoadTopology(nullptr); }

absl::StatusOr<CpuTopology> SyntheticCpuTopology(const std::string& description) {
  return LoadTopology(description.c_str());
}

}  // namespace troupe
