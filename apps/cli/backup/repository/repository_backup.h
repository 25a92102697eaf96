// Adds restore points to a repository: one, or one after each interval until a signal comes.
//
// For each point, it makes the shards note their changes, takes a snapshot, stores what has changed, commits the point,
// and tells the shards of it. After any error, it forgets what it knew of the repository, and reads that again. So a
// backup that has failed is in the same state as one that was killed and started again.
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
  RepositoryBackup(CommandCall call, const std::string& destination, absl::Duration interval, absl::Duration keep);

  ExitCode Run();

 private:
  // The steps that return an ExitCode have printed their error.
  ExitCode RunContinuously();
  ExitCode AddPoint();
  ExitCode OpenRepository();
  absl::Status ReadRepository();
  absl::Status Lock();
  ExitCode StartTracking();
  ExitCode StorePoint(BackupGaps& gaps);
  // Adds what the manifest says about the cluster.
  absl::Status Describe(RestorePoint& point);
  void Report(const RestorePoint& point, const PointContents& contents);
  void Maintain();

  bool continuous() const { return interval_ != absl::ZeroDuration(); }
  // Prints an error of the repository.
  ExitCode RepositoryFailed(const absl::Status& error);

  const CommandCall call_;
  const absl::Duration interval_;
  const absl::Duration keep_;
  Repository repository_;
  const uint64_t repository_id_;
  ProgressLine progress_{call_.print.console(), "backed up"};
  std::optional<RepositoryLock> lock_;
  // These three are known while the repository is open.
  std::optional<PointChain> chain_;
  std::string cluster_id_;
  absl::Time next_maintenance_;
  bool hopeless_ = false;  // whether an error has occurred that no further attempt can mend
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_BACKUP_H_
