// What becomes of the users and roles of an etcd snapshot. Keys that needed a login in etcd shall need one here too.
#ifndef TROUPE_APPS_CLI_BACKUP_ETCD_USER_IMPORT_H_
#define TROUPE_APPS_CLI_BACKUP_ETCD_USER_IMPORT_H_

#include "absl/status/status.h"
#include "apps/cli/backup/keyspace_import.h"
#include "apps/cli/commands/command_call.h"
#include "kvstore/etcd/snapshot/snapshot_reader.h"

namespace troupe {

// For an import of native keys. Names the users and roles, and fails if the cluster would serve the keys to anybody.
absl::Status LeaveOutEtcdUsers(CommandCall call, const etcd::SnapshotSummary& snapshot);

// Creates the keyspace, and then imports its users and roles, so that they are in force before it opens. A refusal
// comes before anything is written. With --skip-users, it leaves them out as above.
absl::Status ImportEtcdUsers(CommandCall call, const etcd::SnapshotSummary& snapshot, KeyspaceImport& keyspace);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_ETCD_USER_IMPORT_H_
