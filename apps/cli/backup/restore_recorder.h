// Records in the cluster which backup is being restored. `status` then names an unfinished restore, and --again only
// resumes that restore.
//
// It also closes a new cluster to applications until the restore has finished, and then names the backup's cluster as
// the one whose clients may move here. Both need cluster version 16.
#ifndef TROUPE_APPS_CLI_BACKUP_RESTORE_RECORDER_H_
#define TROUPE_APPS_CLI_BACKUP_RESTORE_RECORDER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "clients/cpp/backup_api.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

// Call the methods in this order. They retry transient errors. kAlreadyExists is a refusal whose message has the
// remedy.
class RestoreRecorder {
 public:
  RestoreRecorder(CommandCall call, const BackupManifest& manifest, Patience& patience)
      : call_(call), manifest_(manifest), patience_(patience) {}

  // Changes nothing.
  absl::Status CheckCluster(const KvApi::ClusterStatus& cluster, bool has_keys);
  // Leaves a cluster open that is in use, because the restore only adds to that.
  absl::Status CloseCluster();
  absl::Status Begin();
  absl::Status Finish();

 private:
  absl::Status Store(bool finished);
  absl::StatusOr<BackupApi::RestoreRecord> Exchange(const BackupApi::RestoreRecord& record);

  const CommandCall call_;
  const BackupManifest& manifest_;
  Patience& patience_;
  uint64_t recorded_id_ = 0;  // as last seen
  bool can_close_ = false;    // whether the cluster's version allows it
  bool in_use_ = false;       // whether applications may depend on the cluster already
  bool is_own_backup_ = false;
};

// Whether an unfinished restore keeps the cluster closed. False if the cluster does not tell.
bool IsClosedForRestore(CommandCall call);
// Gives up an unfinished restore, and lets the cluster serve what it has. Returns whether there was one.
absl::StatusOr<bool> AbandonRestore(CommandCall call, Patience& patience);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_RESTORE_RECORDER_H_
