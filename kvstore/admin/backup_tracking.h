// Tells all shards of a backup's steps, and reports the backup in the cluster's status.
//
// Every shard records the backup itself (replica/commands/change_notes.h). So a status needs no further read, and still
// has the backup when a shard has no quorum.
#ifndef TROUPE_KVSTORE_ADMIN_BACKUP_TRACKING_H_
#define TROUPE_KVSTORE_ADMIN_BACKUP_TRACKING_H_

#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/admin/placement_snapshot.h"
#include "kvstore/service/router.h"
#include "troupe/cluster/v1/cluster.pb.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

// BackupService.TrackBackup and BackupService.ForgetBackup.
Future<void> TrackBackupInShards(Router& router, const kv::v1::TrackBackupRequest& request, Duration timeout);
Future<void> ForgetBackupInShards(Router& router, Duration timeout);

// Sets `backup`, and adds a warning if the backup is late.
void AddBackupStatus(const StatesByShard& shards, cluster::v1::GetStatusResponse& status);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_TRACKING_H_
