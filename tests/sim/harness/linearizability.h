// Searches for a linearization of a history, one key at a time (Wing and Gong, with Lowe's memoization).
#ifndef TROUPE_TESTS_SIM_HARNESS_LINEARIZABILITY_H_
#define TROUPE_TESTS_SIM_HARNESS_LINEARIZABILITY_H_

#include <vector>

#include "absl/status/status.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

// Checks set, cas, del and get, of which a key may have 64. A write with an unknown outcome may take effect at any time
// after its call, or never. The error lists the operations of the first key that has no linearization.
absl::Status CheckLinearizable(const std::vector<Operation>& history);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_LINEARIZABILITY_H_
