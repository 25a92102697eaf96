// Copies a cluster's keys, users, durable actors and keyspaces to a BackupWriter, several shards at a time.
//
// All come from one snapshot, which outlasts failovers and splits. If a replica that holds it stops, another snapshot
// is taken, and unchanged buckets are not copied again.
//
// Nodes leave the leased keys out, because a restore would make them permanent. Deliveries between actors are not
// drained, because receivers discard what is repeated after a restore.
#ifndef TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/backup_writer.h"
#include "apps/cli/backup/shard_backup.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

class ClusterBackup {
 public:
  // `reusable` are intact files that the writer has already.
  ClusterBackup(CommandCall call, BackupWriter& writer, BucketFiles reusable)
      : call_(call), writer_(writer), reusable_(std::move(reusable)) {}

  // Writes the files, and lists them in the manifest. The caller commits it.
  absl::Status AddTo(BackupManifest& manifest);

  // Those whose restore or import was unfinished.
  std::vector<std::string> SkippedKeyspaces() const;
  // The shard that an error of AddTo is about, as in "shard 3"; empty if there is none.
  const std::string& failed_shard() const { return failed_shard_; }

 private:
  using Views = std::vector<BackupApi::HeldShard>;

  struct CopiedShard {
    uint64_t revision = 0;
    ShardKeys keys;
    ShardUsers users;
    ShardActors actors;
    uint64_t open_keyspaces = 0;
    std::vector<std::string> loading_keyspaces = {};
  };

  absl::StatusOr<Views> OpenSnapshot(absl::Duration timeout);
  // Takes a snapshot and copies it. Starts over if it is lost.
  absl::Status CopySnapshot();
  // Returns the first error, which stops the copying of the other shards.
  absl::Status CopyShards(const Views& views);

  // These run in parallel, and each changes only its shard's element of `shards_`.
  absl::Status CopyShard(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience);
  absl::Status CopyActors(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience);
  // Leaves out closed keyspaces, whose rows are incomplete.
  absl::Status CopyKeyspaces(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience, ActorBackup& backup);

  absl::Status AddUsersTo(BackupManifest& manifest);
  void AddActorsTo(BackupManifest& manifest) const;
  void AddKeyspacesTo(BackupManifest& manifest) const;

  const CommandCall call_;
  BackupWriter& writer_;
  BucketFiles reusable_;
  std::vector<CopiedShard> shards_;
  ProgressLine progress_{call_.print.console(), "backed up"};
  std::atomic<size_t> actor_files_ = 0;
  std::string failed_shard_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_
