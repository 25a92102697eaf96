// Adds restore points to a repository: one, or one after each interval until a signal comes.
//
// For each point, it makes the shards note their changes, takes a snapshot, stores what has changed, commits the point,
// and tells the shards of it. After an error of the repository, it lists that again. So a backup that has failed goes
// on as one that was killed and started again.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_BACKUP_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/backup/backup_gaps.h"
#include "apps/cli/backup/repository/point_chain.h"
#include "apps/cli/backup/repository/point_writer.h"
#include "apps/cli/backup/repository/repository_lock.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

class RepositoryBackup {
 public:
  // `interval` is zero for a single point.
  RepositoryBackup(CommandCall call, const std::string& destination, absl::Duration interval,
                   std::optional<absl::Duration> keep);

  ExitCode Run();

 private:
  // The steps that return an ExitCode have printed their error.
  ExitCode RunContinuously();
  ExitCode AddPoint();
  ExitCode CheckCluster();
  ExitCode OpenRepository();
  absl::Status Lock();
  ExitCode StartTracking();
  ExitCode StorePoint(BackupGaps& gaps);
  // Adds what the manifest says about the cluster.
  absl::Status Describe(RestorePoint& point);
  void Report(const RestorePoint& point, const PointContents& contents);
  void Maintain();
  // Without notes, each point copies the data again, and at a short interval that would soon fill the repository.
  void SpaceOutCopies(uint32_t shards_without_notes);

  bool continuous() const { return interval_ != absl::ZeroDuration(); }
  // Backups that use different kinds of lock do not wait for each other, so the cluster must tell them apart.
  uint64_t tracked_id() const { return chain_.repository_id() ^ (uses_rclone_ ? 2 : 0); }
  // Prints an error of the repository.
  ExitCode RepositoryFailed(const absl::Status& error);

  const CommandCall call_;
  const absl::Duration interval_;
  const bool uses_rclone_;
  Repository repository_;
  PointChain chain_;
  ProgressLine progress_{call_.print.console(), "backed up"};
  std::optional<RepositoryLock> lock_;
  std::string cluster_id_;
  bool open_ = false;  // whether `chain_` is as the repository is, and that belongs to `cluster_id_`
  absl::Time next_maintenance_;
  absl::Status tracking_;             // why the shards could not be made to note their changes
  absl::Duration pause_ = interval_;  // from the start of a point to that of the next
  bool hopeless_ = false;             // whether an error has occurred that no further attempt can mend
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_BACKUP_H_
