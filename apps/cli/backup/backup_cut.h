// For clusters below version 11: views of all shards between which no actor's message is lost or duplicated. Delivery
// is paused only while they are opened, and the pause expires if this process dies.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// `timeout` is for each call to the cluster. After a transient error, such as kAborted for a failover, try again.
absl::StatusOr<std::vector<BackupApi::HeldShard>> OpenActorCut(BackupApi& api, uint32_t shards, absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_
