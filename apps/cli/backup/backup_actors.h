// Backs up the rows of one shard's durable actors and keyspaces, into files of a few megabytes. The same rows give the
// same files, so a shard whose rows are unchanged adds nothing to a directory.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_writer.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// A file has the rows of one stage, and a restore writes the stages in this order.
enum class ActorRestoreStage : uint8_t {
  kKeyspaces,  // the manifest lists these apart
  kQueues,     // with dead letters, events and data rows
  kExpiring,   // a sender's mark may be removed unless its outbox is there
  kHeads,      // an actor that has its head is complete
  kDue,        // these rows wake the actors
};

struct ShardActors {
  std::multimap<ActorRestoreStage, BackupFile> files;
  uint64_t count = 0;
  uint64_t queued_messages = 0;
};

class ActorBackup {
 public:
  // `files` counts those of all shards.
  ActorBackup(BackupWriter& writer, ProgressLine& progress, std::atomic<size_t>& files)
      : writer_(writer), progress_(progress), files_(files) {}

  absl::Status Add(const std::vector<BackupApi::SystemRow>& rows);
  absl::StatusOr<ShardActors> Finish() &&;

 private:
  absl::Status Flush();

  BackupWriter& writer_;
  ProgressLine& progress_;
  std::atomic<size_t>& files_;
  ShardActors actors_;
  // The next file. Rows come in key order, so the stage changes only a few times.
  ActorRestoreStage stage_ = ActorRestoreStage::kQueues;
  std::string pending_;
  uint64_t pending_rows_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
