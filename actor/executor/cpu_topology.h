// Which CPUs share a physical core or a NUMA node. ReadCpuTopology (troupe/topology.h) returns this for the machine.
#ifndef TROUPE_ACTOR_EXECUTOR_CPU_TOPOLOGY_H_
#define TROUPE_ACTOR_EXECUTOR_CPU_TOPOLOGY_H_

#include <vector>

namespace troupe {

struct CpuLocation {
  int cpu = 0;   // the number that taskset uses
  int core = 0;  // the same for all hardware threads of a physical core, and unique in the machine
  int numa_node = 0;
};

using CpuTopology = std::vector<CpuLocation>;

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_CPU_TOPOLOGY_H_
