// Reads the system rows of a held shard, and restores those that hold users and roles.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_SYSTEM_ROWS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_SYSTEM_ROWS_H_

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/commands/patience.h"
#include "clients/cpp/backup_api.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

// Holds one shard after the other, so that `visit` gets each bucket once, also while shards split.
absl::Status HoldEachShard(BackupApi& api, Patience& patience,
                           const std::function<absl::Status(uint32_t shard, const BackupApi::HeldShard&)>& visit);

struct ShardUsers {
  std::vector<BackupApi::SystemRow> rows;
  bool has_actors = false;  // whether the shard has other rows too
};
absl::StatusOr<ShardUsers> ReadUserRows(BackupApi& api, uint32_t shard, const BackupApi::HeldShard& held,
                                        Patience& patience);

// Calls `take` with each page of the rows between two keys, until it returns an error. Returns whether more follow.
absl::StatusOr<bool> ReadRowsBetween(BackupApi& api, uint32_t shard, const BackupApi::HeldShard& held,
                                     const RowKey& after, const RowKey& before, Patience& patience,
                                     const std::function<absl::Status(std::vector<BackupApi::SystemRow>)>& take);

// Each batch fits into one request.
std::vector<std::span<const BackupApi::SystemRow>> SplitIntoBatches(std::span<const BackupApi::SystemRow> rows);

// Writes the rows of each hash tag in one atomic write, if they fit. Rows that the cluster already has are skipped, so
// the call can be repeated. Two sets of users are never merged, since the result could grant more than either.
//   kAlreadyExists: the cluster has different rows under one of the tags; nothing was written.
//   kAborted:       rows appeared meanwhile; call again.
absl::Status RestoreSystemRows(BackupApi& api, const std::vector<BackupApi::SystemRow>& rows, Patience& patience);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_SYSTEM_ROWS_H_
