// Takes a snapshot of the cluster, and has its shards copied, several at a time. The snapshot outlasts failovers and
// splits. If a replica that holds it stops, the copying begins again with another snapshot.
//
// Nodes leave the leased keys out, because a restore would make them permanent. Deliveries between actors are not
// drained, because receivers discard what is repeated after a restore.
#ifndef TROUPE_APPS_CLI_BACKUP_SNAPSHOT_COPIER_H_
#define TROUPE_APPS_CLI_BACKUP_SNAPSHOT_COPIER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/backup_api.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

// One shard of a snapshot. Its reads retry transient errors, and return kAborted if the view is lost.
struct ShardView {
  // Returns the number of keys that were left out because of their lease.
  absl::StatusOr<uint64_t> ReadKeys(const std::function<absl::Status(std::vector<BackupApi::Key>)>& take) const;
  // As ReadRowsBetween in backup_system_rows.h.
  absl::StatusOr<bool> ReadRows(const RowKey& after, const RowKey& before,
                                const std::function<absl::Status(std::vector<BackupApi::SystemRow>)>& take) const;

  BackupApi& api;
  uint32_t shard;
  const BackupApi::HeldShard& held;
  Patience& patience;
};

class SnapshotCopier {
 public:
  using Views = std::vector<BackupApi::HeldShard>;

  SnapshotCopier(CommandCall call, ProgressLine& progress, bool continuous = false)
      : call_(call), progress_(progress), continuous_(continuous) {}

  // Calls `begin` for each snapshot, and then `copy` for each of its shards.
  absl::Status Run(const std::function<void(const Views&)>& begin,
                   const std::function<absl::Status(const ShardView&)>& copy);
  // Prints an error of Run, with the shard that it is about.
  ExitCode Failed(const absl::Status& error) const;

 private:
  absl::StatusOr<Views> OpenSnapshot();
  // Returns the first error, which stops the copying of the other shards.
  absl::Status CopyShards(const Views& views, const std::function<absl::Status(const ShardView&)>& copy);

  const CommandCall call_;
  ProgressLine& progress_;
  const bool continuous_;
  std::string failed_shard_;  // as in "shard 3"
};

// Sets what a manifest says about the cluster. It follows the snapshot, because an upgrade may have been finalized
// since the command began.
absl::Status DescribeCluster(CommandCall call, ProgressLine& progress, BackupManifest& manifest);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_SNAPSHOT_COPIER_H_
