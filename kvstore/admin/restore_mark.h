// The row in which a cluster records which backup is being restored, and how many files of its actors are complete.
#ifndef TROUPE_KVSTORE_ADMIN_RESTORE_MARK_H_
#define TROUPE_KVSTORE_ADMIN_RESTORE_MARK_H_

#include <functional>

#include "actor/base/time.h"
#include "cluster/health/health.h"
#include "cluster/operators/done.h"
#include "kvstore/admin/placement_snapshot.h"
#include "kvstore/service/router.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

using RestoreMark = kv::v1::TrackActorRestoreResponse;
// The key of that row, which is of SystemKind::kActor. Backups leave it out.
inline constexpr char kRestoreMarkKey[] = "restore";

// BackupService.TrackActorRestore.
void UpdateRestoreMark(Router& router, const kv::v1::TrackActorRestoreRequest& request, Duration timeout,
                       Done<RestoreMark> done);

// For ClusterMap::restoring.
Problem RestoringProblem();
// A restore into a cluster that is in use does not close it. Calls `warn` if the row can be read and names an
// unfinished restore. `shards` has the states of all shards.
void FindUnfinishedRestore(Router& router, const StatesByShard& shards, Duration timeout,
                           std::function<void(const Problem&)> warn);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_RESTORE_MARK_H_
