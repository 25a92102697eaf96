// Views of all shards between which no actor's message is lost or duplicated. Delivery is paused only while they are
// opened, and the pause expires if this process dies.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// After a transient error, such as kAborted for a failover or an expired view, open another cut.
class BackupCut {
 public:
  // `timeout` is for each call to the cluster.
  static absl::StatusOr<BackupCut> Open(BackupApi& api, uint32_t shards, absl::Duration timeout);

  const std::vector<BackupApi::HeldShard>& shards() const { return shards_; }
  // Call it every few seconds, so that the views from this shard on do not expire before they are read.
  absl::Status KeepOpen(uint32_t first_shard, absl::Duration timeout);

 private:
  BackupCut(BackupApi& api, uint32_t shards) : api_(&api), shards_(shards) {}

  BackupApi* api_;
  std::vector<BackupApi::HeldShard> shards_;
  absl::Time renewed_ = absl::Now();
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_CUT_H_
