// What the commands backup (run_backup.cc) and restore (run_restore.cc) share: their streams, and printing results.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_COMMAND_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_COMMAND_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_archive.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/repository/destination.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// Standard input or output, as the stream of an archive.
ArchiveStream StandardStream(CommandCall call, int fd);
std::shared_ptr<Destination> DestinationOf(CommandCall call, const std::string& name);
// Prints an error about a backup's files, and returns its exit code.
ExitCode FilesFailed(CommandCall call, const absl::Status& status);

// kDataLoss: the file is damaged.
absl::Status VerifyBucketFile(CommandCall call, const BackupReader& backup, const BackupFile& bucket);

// What a summary says besides the contents of the manifest.
struct BackupOutcome {
  bool point_in_time = false;
  bool shows_time = false;  // in the text; JSON always has it
  uint64_t raised_revision = 0;
  std::optional<BackupApi::RestoredKeys> restored_keys = std::nullopt;
  bool kept_actors = false;
  uint64_t kept_keyspaces = 0;
};

// What a restore has found in the cluster, and left as it is.
std::string KeptText(const BackupManifest& manifest, const BackupOutcome& outcome);
// Prints the result of a command that has succeeded. `done` begins its text, as in "restored".
ExitCode PrintBackupSummary(Printer& print, std::string_view done, const BackupManifest& manifest,
                            BackupOutcome outcome = {});

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_COMMAND_H_
