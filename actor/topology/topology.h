// Reads the machine's cores and NUMA nodes with hwloc, for an executor that pins its workers:
//
//   absl::StatusOr<CpuTopology> topology = ReadCpuTopology();
//   if (!topology.ok()) return topology.status();
//   auto executor = ThreadExecutor::Create({.pin_workers = true, .topology = *topology});
//
// This is a library of its own, @troupe//:topology, so that other users of actors need no hwloc.
//
// Read next: ../executor/thread_placement.h.
#ifndef TROUPE_ACTOR_TOPOLOGY_TOPOLOGY_H_
#define TROUPE_ACTOR_TOPOLOGY_TOPOLOGY_H_

#include <string>

#include "absl/status/statusor.h"
#include "actor/executor/cpu_topology.h"

namespace troupe {

// The CPUs of this machine that the cgroup's cpuset allows. Fails with kUnavailable if hwloc cannot read them.
absl::StatusOr<CpuTopology> ReadCpuTopology();

// A made-up machine in hwloc's synthetic format, such as "package:2 [numa] core:32 pu:2", for tests. Fails with
// kInvalidArgument if the description is malformed.
absl::StatusOr<CpuTopology> SyntheticCpuTopology(const std::string& description);

}  // namespace troupe

#endif  // TROUPE_ACTOR_TOPOLOGY_TOPOLOGY_H_
