// Restores a backup's durable actors, file by file. The cluster records which files are complete, and a repeated
// restore skips those: their actors may have run since, and a message that they have handled must not come back.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_ACTOR_RESTORE_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_ACTOR_RESTORE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

// Whether a restore has begun to write these actors, and not finished. It reads none of their files.
absl::StatusOr<bool> HasPartOfActors(CommandCall call, const BackupManifest::Actors& actors, Patience& patience);

// Call the methods in this order. They retry transient errors. kAlreadyExists is a refusal whose message has the
// remedy.
class ActorRestore {
 public:
  ActorRestore(CommandCall call, const BackupReader& backup, const BackupManifest::Actors& actors, Patience& patience,
               ProgressLine& progress)
      : call_(call), backup_(backup), actors_(actors), patience_(patience), progress_(progress) {}

  // kDataLoss: a file is damaged.
  absl::Status VerifyFiles();
  // Finds out what is left to write, and changes nothing. Two sets of actors are never merged, since the messages
  // between them would not fit.
  absl::Status CheckCluster(bool again);
  // Whether the backup has actors, and none is left to write.
  bool complete() const { return files_ != 0 && complete_files_ >= files_; }
  absl::Status Write();

 private:
  // Identifies a set of rows, whatever their order.
  struct RowsDigest {
    uint64_t rows = 0;
    uint64_t hash = 0;

    void Add(const BackupReader::SystemRows& more);
    bool operator==(const RowsDigest&) const = default;
  };

  absl::Status CompareWithCluster();
  absl::Status WriteFile(const BackupReader::SystemRows& rows);
  absl::Status RecordProgress();

  const CommandCall call_;
  const BackupReader& backup_;
  const BackupManifest::Actors& actors_;
  Patience& patience_;
  ProgressLine& progress_;
  uint64_t id_ = 0;
  RowsDigest digest_;
  uint64_t files_ = 0;
  uint64_t complete_files_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_ACTOR_RESTORE_H_
