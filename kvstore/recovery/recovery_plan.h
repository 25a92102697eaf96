// Plans the recovery of a cluster that has lost its quorum for good. Pure. The main header of kvstore/recovery.
//
// Recovery is offline and has three steps, since the survivors are usually on different machines:
//
//   inspect  reads each stopped data directory into a report.
//   plan     picks the most recent intact replica of each shard as its only voter, and builds a new cluster map.
//   apply    rewrites the Raft logs of each directory, and gives it a new cluster ID, which fences the other nodes.
//
// The placement controller then adds replicas, as in any cluster that grows.
//
// A node that has lost its log offers its states as a last resort (state_survey.h, state_matching.h). They never count
// towards a quorum.
//
// The new cluster has every split that some survivor proves. A sealed shard whose children are unknown is unsealed, and
// a child without data is made from its nearest surviving ancestor. Splitting then goes on as it was ordered.
//
// Read next: survivor.h (inspect and apply), log_rewrite.h, state_rewrite.h, plan_summary.h, recovery_files.h,
// docs/operating/backup.md.
#ifndef TROUPE_KVSTORE_RECOVERY_RECOVERY_PLAN_H_
#define TROUPE_KVSTORE_RECOVERY_RECOVERY_PLAN_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/internal/v1/recovery.pb.h"

namespace troupe::recovery {

using RecoveryReport = internal::v1::RecoveryReport;
using Plan = internal::v1::RecoveryPlan;

// The lost nodes may have got further than any survivor knows, so each counter skips ahead. See also kRevisionGap.
inline constexpr uint64_t kEpochGap = uint64_t{1} << 24;
inline constexpr uint64_t kTermGap = 1'000'000;
inline constexpr uint32_t kNodeNumberGap = 10'000;

struct PlanOptions {
  uint32_t default_shards = 0;  // the number of shards at cluster version 5, where no node saves the map
  uint32_t nonce = 0;           // random, for the new cluster ID
  int64_t unix_micros = 0;      // the wall clock, which the revisions follow (kvstore/keyspace/revision_floor.h)
};

// Shards without a usable replica are not an error: the plan recreates them, and the caller must ask for consent.
//   kInvalidArgument: the reports are malformed, or not those of distinct nodes of one cluster.
//   kFailedPrecondition: neither a log nor the cluster map survives.
absl::StatusOr<Plan> PlanRecovery(std::vector<RecoveryReport> reports, const PlanOptions& options);

// Checks that a plan from a file is one that PlanRecovery makes.
absl::Status CheckPlan(const Plan& plan);

// Whether some shard is recreated empty, comes from a state without a log, or is made from an ancestor, respectively.
bool LosesShards(const Plan& plan);
bool UsesStatesWithoutLogs(const Plan& plan);
bool UsesAncestors(const Plan& plan);

inline bool HasLostLog(const RecoveryReport& report) { return !report.log_damage().empty(); }

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_RECOVERY_PLAN_H_
