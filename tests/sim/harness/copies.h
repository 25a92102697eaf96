// Looks at the disks of simulated nodes side by side, as nobody can do in a running cluster.
#ifndef TROUPE_TESTS_SIM_HARNESS_COPIES_H_
#define TROUPE_TESTS_SIM_HARNESS_COPIES_H_

#include <string>
#include <vector>

#include "kvstore/storage/memory/memory_disk.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

// Null unless the state exists and has an applied point.
const MemoryState* StateOf(const MemoryStates& states, StateId id);

// Whether the write would still be there if all nodes crashed now and the one disk that matters most did not come back.
// It need not while the shard has a single copy.
bool SurvivesALostDisk(const Operation& write, const ShardMap& map, const std::vector<const MemoryDisk*>& disks);

// What differs between the copies of the shards; empty if each shard has the same state everywhere.
std::string DifferenceOfCopies(const std::vector<const MemoryDisk*>& disks);

// Describes a state that its disk's log store does not name; empty if there is none. Only running work may have such.
std::string StateWithoutOwner(const std::vector<const MemoryDisk*>& disks);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_COPIES_H_
