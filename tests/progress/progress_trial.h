// Runs a workload through a fault and then through a calm phase, and checks in virtual time that it makes progress:
//
//   1. The cluster recovers, splits its shards and balances itself under the load.
//   2. In the calm phase, each operation ends within the time that a fair queue needs. If that is beyond its timeout,
//      it may be refused, but with a definite error, and its retries succeed.
//   3. All callers together complete at least half as much as one does alone.
//   4. Operations write at most twice the log entries that they need without contention.
//   5. When the load stops, no lock or waiter is left, and the cluster becomes quiescent.
#ifndef TROUPE_TESTS_PROGRESS_PROGRESS_TRIAL_H_
#define TROUPE_TESTS_PROGRESS_PROGRESS_TRIAL_H_

#include <cstdint>

#include "absl/status/status.h"
#include "tests/progress/environment.h"
#include "tests/progress/workloads.h"

namespace troupe::sim {

// Returns the first violation.
absl::Status CheckProgress(uint64_t seed, const Environment& environment, const Workload& workload);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_PROGRESS_TRIAL_H_
