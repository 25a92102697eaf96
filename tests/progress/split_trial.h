// Splits three shards under a random mix of the clients of split_clients.h, and checks in virtual time:
//
//   1. Every reply is right, and the disks pass tests/sim/harness/split_checker.h.
//   2. Without faults, no request fails and no stream ends.
//   3. The splits finish under the load, also while one of three nodes is down.
//   4. Every client completes an operation after them.
//   5. When the load stops, no parent, half-made copy, intent or decision is left, and all replicas are equal.
//
// Faults on a timer would rarely meet the few milliseconds between a seal and its children, so these aim at it.
#ifndef TROUPE_TESTS_PROGRESS_SPLIT_TRIAL_H_
#define TROUPE_TESTS_PROGRESS_SPLIT_TRIAL_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"

namespace troupe::sim {

// For each client, the operations that began before a seal and ended after it.
using SplitCoverage = std::map<std::string, uint64_t>;
// One more entry, which counts the writes that were refused because a copy of their client had used the ID.
inline constexpr char kRefusedCopies[] = "refused copies";

absl::Status CheckSplitsUnderLoad(uint64_t seed, bool with_faults, SplitCoverage& coverage);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_SPLIT_TRIAL_H_
