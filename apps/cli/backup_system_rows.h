// Restores a backup's system rows, which hold users and roles.
#ifndef TROUPE_APPS_CLI_BACKUP_SYSTEM_ROWS_H_
#define TROUPE_APPS_CLI_BACKUP_SYSTEM_ROWS_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/patience.h"
#include "kvstore/client/backup_api.h"

namespace troupe {

// Writes the rows of each hash tag in one atomic write, if they fit. Rows that the cluster already has are skipped, so
// the call can be repeated. Two sets of users are never merged, since the result could grant more than either.
//   kAlreadyExists:      the cluster has different rows under one of the tags; nothing was written.
//   kFailedPrecondition: the cluster version is too low; nothing was written.
//   kUnimplemented:      the node runs an earlier release; nothing was written.
//   kAborted:            rows appeared meanwhile; call again.
absl::Status RestoreSystemRows(BackupApi& api, uint32_t shards, const std::vector<BackupApi::SystemRow>& rows,
                               Patience& patience);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_SYSTEM_ROWS_H_
