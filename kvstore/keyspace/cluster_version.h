// The cluster version says which log commands and row layouts a cluster may use. Beyond kOldestServingVersion, it
// rises only when an operator finalizes an upgrade. Each node's directory format rises with it, so both share their
// numbers.
#ifndef TROUPE_KVSTORE_KEYSPACE_CLUSTER_VERSION_H_
#define TROUPE_KVSTORE_KEYSPACE_CLUSTER_VERSION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace troupe {

// Stored maps, directories and recovery plans may have these versions. docs/internals/storage-formats.md lists all.
inline constexpr uint32_t kOldestClusterVersion = 5;
// The map records the members of each group, and every node saves it.
inline constexpr uint32_t kScaleOutVersion = 6;
// Leases, whose rows are system rows.
inline constexpr uint32_t kCoordinationVersion = 8;
// Shards split, and their limits follow their share of the slots.
inline constexpr uint32_t kSplitVersion = 14;

// Release 0.8. A shard stores the fingerprint of each write with its answer.
inline constexpr uint32_t kFingerprintVersion = 16;
// A transaction can compare a value as an integer.
inline constexpr uint32_t kNumberComparisonVersion = 16;
// The cluster map says whether a restore is unfinished, and which cluster a finished one has replaced.
inline constexpr uint32_t kRestoreGuardVersion = 16;
// The cluster map has a floor for the numbers of actors, topics and state pools, which store the gaps in them.
inline constexpr uint32_t kNumberFloorVersion = 16;
// A topic's default limit deletes no unread message, so a topic stores whether a user has chosen its limit.
inline constexpr uint32_t kKeepUnreadVersion = 16;
// Backups have format 8, which the previous release does not restore.
inline constexpr uint32_t kBackupFormat8Version = 16;
// A shard with one voter has a standby replica on a second node.
inline constexpr uint32_t kStandbyVersion = 16;
// Two application nodes exchange no heartbeats. A node of the previous release would take that for a broken link.
inline constexpr uint32_t kFewerHeartbeatsVersion = 16;
// Owners keep the runs of workflows, and requests can be withdrawn.
inline constexpr uint32_t kWorkflowVersion = 16;
// Shards note which rows change, for incremental backups.
inline constexpr uint32_t kChangeNotesVersion = 16;
// A lease's row can name a key that ends with it.
inline constexpr uint32_t kOwnKeyVersion = 16;
// A node serves only at the version of the previous release, or a later one. It first raises an older cluster to that
// version (kvstore/placement/version_raise.h).
inline constexpr uint32_t kOldestServingVersion = 15;
inline constexpr char kPreviousRelease[] = "0.7";
// The version at which new clusters start.
inline constexpr uint32_t kNewestClusterVersion = 16;

// FAILED_PRECONDITION unless `what` is possible at the version `current`.
inline absl::Status RequireVersion(uint32_t current, uint32_t needed, absl::string_view what) {
  if (current >= needed) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(what, " needs cluster version ", needed, ", but the cluster is at ",
                                                    current,
                                                    "; upgrade every node, then run `troupe upgrade finalize`"));
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_CLUSTER_VERSION_H_
