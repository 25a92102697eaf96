// Backs up the rows of durable actors from one cut, into files of a few megabytes.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/backup/backup_directory.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/commands/run.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// One object serves one attempt.
class ActorBackup {
 public:
  ActorBackup(CommandCall call, const BackupDirectory& directory, Patience& patience, ProgressLine& progress)
      : call_(call), directory_(directory), patience_(patience), progress_(progress) {}

  // The manifest lists all shards. On success, it has the actors, and revisions that cover their rows.
  absl::Status AddTo(BackupDirectory::Manifest& manifest) &&;

 private:
  // A file has the rows of one stage, and a restore writes the stages in this order.
  enum class Stage : uint8_t {
    kQueues,    // with dead letters and events
    kExpiring,  // a sender's mark may be removed unless its outbox is there
    kHeads,     // an actor that has its head is complete
    kDue,       // these rows wake the actors
  };
  struct StageFiles {
    BackupDirectory::SystemRows pending;
    size_t pending_bytes = 0;
    std::vector<BackupDirectory::Manifest::Bucket> written;
  };

  static Stage StageOf(const BackupApi::SystemRow& row);
  absl::Status Add(BackupDirectory::SystemRows rows);
  absl::Status Flush(StageFiles& stage);

  const CommandCall call_;
  const BackupDirectory& directory_;
  Patience& patience_;
  ProgressLine& progress_;
  std::map<Stage, StageFiles> stages_;
  size_t files_ = 0;
  BackupDirectory::Manifest::Actors actors_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
