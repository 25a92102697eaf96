// The cluster version says which log commands and row layouts a cluster may use. It rises only when an operator
// finalizes an upgrade, and each node's directory format rises with it, so both share their numbers.
#ifndef TROUPE_KVSTORE_KEYSPACE_CLUSTER_VERSION_H_
#define TROUPE_KVSTORE_KEYSPACE_CLUSTER_VERSION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace troupe {

// Release 0.2.
inline constexpr uint32_t kOldestClusterVersion = 5;
// Replica moves, and increments with a TTL.
inline constexpr uint32_t kScaleOutVersion = 6;
// System rows, which hold users and roles.
inline constexpr uint32_t kSystemRowsVersion = 7;
// Transactions, leases and the history that watches read.
inline constexpr uint32_t kCoordinationVersion = 8;
// Keys are stored in key order within their shard.
inline constexpr uint32_t kOrderedKeysVersion = 9;
// Virtual actors and their rows.
inline constexpr uint32_t kActorsVersion = 10;
// Transactions across shards, range scans and snapshots of the cluster.
inline constexpr uint32_t kTransactionsVersion = 11;
// The messages of one append to a durable topic share rows.
inline constexpr uint32_t kSharedEventRowsVersion = 11;
// Durable actors have data rows, for large state pools and for the retention of topics by age and by bytes.
inline constexpr uint32_t kDataRowsVersion = 11;
// Deleting durable actors, and the rows of their types and suspensions.
inline constexpr uint32_t kActorOperationsVersion = 11;
// The newest version of release 0.5, for code that means that release and none of its features in particular.
inline constexpr uint32_t kRelease05Version = 12;
// Transactions wait by age and share locks.
inline constexpr uint32_t kLockByAgeVersion = 12;
// A batch read is one message for each shard.
inline constexpr uint32_t kBatchReadVersion = 12;
// A listing that holds views reads nothing outside them, not even large values.
inline constexpr uint32_t kListingViewsVersion = 12;
// The cluster records which backup is being restored, and whether that restore has finished.
inline constexpr uint32_t kRestoreRecordVersion = 12;
// A restore never replaces a key that exists, even if the backup has a higher version of that key.
inline constexpr uint32_t kRestoreKeepsKeysVersion = 12;
// A role can have `manage` grants, and a user can be granted a keyspace.
inline constexpr uint32_t kManageAndKeyspaceGrantsVersion = 12;
// The messages of durable actors have IDs.
inline constexpr uint32_t kMessageIdsVersion = 12;
// An inbox that is full in memory takes further messages and ticks into overflow rows.
inline constexpr uint32_t kInboxOverflowVersion = 12;
// Replies to an actor's requests are marked as outcomes, and the actor counts the outcomes that it awaits.
inline constexpr uint32_t kRequestOutcomesVersion = 12;
// Requests with a timeout, inbox capacities, and actors that delete themselves.
inline constexpr uint32_t kJobOptionsVersion = 12;
// Nodes take over and withdraw batches of turns that wait for a worker, and a handler that waits lends its slot.
inline constexpr uint32_t kBatchSchedulingVersion = 12;
// The call that returns a durable actor's status.
inline constexpr uint32_t kActorStatusVersion = 12;
// Deleted topics and state pools are recorded in tombstone tables.
inline constexpr uint32_t kTombstonesVersion = 12;
// An append to a durable topic can have an idempotency key.
inline constexpr uint32_t kIdempotentAppendVersion = 12;
// A state pool's owner can limit the size of its reply to a read.
inline constexpr uint32_t kPoolReadLimitVersion = 12;
// The keys of a state pool can be listed.
inline constexpr uint32_t kPoolKeyListingVersion = 12;
// The keyspaces of etcd's API.
inline constexpr uint32_t kKeyspacesVersion = 12;
// Release 0.6. A deleted keyspace leaves its head, which has its revision.
inline constexpr uint32_t kDeletedKeyspaceHeadVersion = 13;
// A restore can replace a keyspace.
inline constexpr uint32_t kKeyspaceReplacementVersion = 13;
// An import into a keyspace keeps leases.
inline constexpr uint32_t kLeaseImportVersion = 13;
// The Snapshot call of etcd's API.
inline constexpr uint32_t kEtcdSnapshotVersion = 13;
// A user's name may be any printable common name of a certificate.
inline constexpr uint32_t kPrintableUserNamesVersion = 13;
// Shards split, and their limits follow their share of the slots.
inline constexpr uint32_t kSplitVersion = 14;
// Release 0.7. A split is ordered only when it fits the disks, and can be withdrawn.
inline constexpr uint32_t kSplitWithdrawalVersion = 15;
// A leader trims the history of watches early when a disk needs the space.
inline constexpr uint32_t kHistoryTrimVersion = 15;
// The children of a split drop the history and the leases that belong to other keys.
inline constexpr uint32_t kInheritanceCleanupVersion = 15;
// An operator can stop leaders from slowing writes for a follower that is catching up.
inline constexpr uint32_t kPacingSwitchVersion = 15;
// Users can have passwords and roles on key ranges, through etcd's Auth service.
inline constexpr uint32_t kEtcdAuthVersion = 15;
// The cluster map has the addresses of etcd's member list.
inline constexpr uint32_t kEtcdMembersVersion = 15;
// A status call can wait for an actor's next commit.
inline constexpr uint32_t kCommitWaitVersion = 15;
// Rate limiters, and queued messages that keep a booking.
inline constexpr uint32_t kThrottleVersion = 15;
// Feeds from durable topics to actors.
inline constexpr uint32_t kFeedsVersion = 15;
// Release 0.8. A shard stores the fingerprint of each write with its answer.
inline constexpr uint32_t kFingerprintVersion = 16;
// The cluster map says whether a restore is unfinished, and which cluster a finished one has replaced.
inline constexpr uint32_t kRestoreGuardVersion = 16;
// Backups have format 8, which the previous release does not restore.
inline constexpr uint32_t kBackupFormat8Version = 16;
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
