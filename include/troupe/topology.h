// ReadCpuTopology, and the ThreadExecutor that pins its workers by it. Links hwloc.
#ifndef TROUPE_INCLUDE_TROUPE_TOPOLOGY_H_
#define TROUPE_INCLUDE_TROUPE_TOPOLOGY_H_

#include "actor/executor/thread_executor.h"
#include "actor/topology/topology.h"

#endif  // TROUPE_INCLUDE_TROUPE_TOPOLOGY_H_
