// Copies a cluster's keys, users, durable actors and keyspaces to a BackupWriter, several shards at a time.
//
// From cluster version 11 on, all come from one snapshot, which outlasts failovers and splits. If a replica that holds
// it stops, another snapshot is taken, and unchanged buckets are not copied again. An older cluster gives each shard's
// keys from a view of its own, and then the actors from a cut (backup_cut.h).
//
// Nodes leave the leased keys out, because a CLI of release 0.2 would restore them as permanent ones. Deliveries
// between actors are not drained, because receivers discard what is repeated after a restore.
#ifndef TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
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
  ClusterBackup(CommandCall call, uint32_t shards, BackupWriter& writer, BucketFiles reusable)
      : call_(call), writer_(writer), reusable_(std::move(reusable)), shards_(shards) {}

  // Writes the files, and lists them in the manifest. The caller commits it.
  absl::Status AddTo(BackupManifest& manifest);

  // Those whose restore or import was unfinished.
  std::vector<std::string> SkippedKeyspaces() const;
  bool point_in_time() const { return point_in_time_; }
  // The shard that an error of AddTo is about, as in "shard 3"; empty if there is none.
  const std::string& failed_shard() const { return failed_shard_; }

 private:
  using Views = std::vector<BackupApi::HeldShard>;
  using OpenViews = std::function<absl::StatusOr<Views>(absl::Duration timeout)>;
  using CopyView = absl::Status (ClusterBackup::*)(uint32_t shard, const BackupApi::HeldShard& held,
                                                   Patience& patience);

  struct CopiedShard {
    uint64_t revision = 0;
    ShardKeys keys;
    ShardUsers users;
    ShardActors actors;
    uint64_t open_keyspaces = 0;
    std::vector<std::string> loading_keyspaces = {};
  };

  absl::StatusOr<Views> OpenSnapshot(absl::Duration timeout);
  absl::Status CopyWithoutSnapshot();
  // Opens views of all shards and copies them. Starts over if one is lost.
  absl::Status CopyViews(const OpenViews& open, CopyView copy);
  // Returns the first error, which stops the other calls.
  absl::Status ForEachShard(const std::function<absl::Status(uint32_t shard, Patience& patience)>& copy);

  // These run in parallel, and each changes only its shard's element of `shards_`.
  absl::Status CopyAll(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience);
  absl::Status CopyKeysAndUsers(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience);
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
  bool point_in_time_ = false;
  std::string failed_shard_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_CLUSTER_BACKUP_H_
