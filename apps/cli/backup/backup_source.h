// Opens the backup that a command names: an archive on standard input, or the point of a repository that --at chooses.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_SOURCE_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_SOURCE_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/repository/point_catalog.h"
#include "apps/cli/backup/repository/point_merge.h"
#include "apps/cli/commands/command_call.h"

namespace troupe {

inline constexpr Flag kAtFlag = {"--at", "TIME",
                                 "use the last restore point at or before this time, as in 2027-03-01T14:05:00Z"};
// The highest time if there is no --at.
absl::StatusOr<PointTime> ChosenTime(const Invocation& invocation);

// Whether `source` and --at can name a backup to read. The functions below need that.
absl::Status CheckBackupSource(CommandCall call, const std::string& source);
// A filter is a hint: the backup may have other rows too.
absl::StatusOr<BackupReader> OpenBackup(CommandCall call, const std::string& source,
                                        const PointRowFilter& filter = nullptr);

// Lists the repository first.
absl::StatusOr<PointCatalog> ReadCatalog(Repository& repository);
std::string NewestWholePointText(const PointCatalog::Damage& damage);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_SOURCE_H_
