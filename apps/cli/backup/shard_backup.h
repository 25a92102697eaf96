// Backs up one shard from one view: writes the files of its changed buckets, and reads its users and roles.
#ifndef TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_directory.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/commands/run.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// Content hashes by bucket.
using ReusableBuckets = std::map<uint32_t, uint64_t>;

// The buckets of the previous backup whose files can be kept if their hashes are unchanged. This reads the files, which
// may take longer than an unused view is held. Stops early if the command is interrupted.
ReusableBuckets FindReusableBuckets(CommandCall call, const BackupDirectory& directory);

// One object serves one attempt.
class ShardBackup {
 public:
  struct Result {
    uint64_t revision = 0;
    std::vector<BackupDirectory::Manifest::Bucket> buckets;  // ascending
    ShardUsers users;
    uint64_t leased_keys = 0;
  };

  ShardBackup(CommandCall call, const BackupDirectory& directory, const ReusableBuckets& reusable, uint32_t shard,
              Patience& patience)
      : call_(call), directory_(directory), reusable_(reusable), shard_(shard), patience_(patience) {}

  absl::StatusOr<Result> Run() &&;

 private:
  absl::Status CopyInOnePass();
  // The buckets that need not be read, ascending: those that are unchanged or empty.
  absl::StatusOr<std::vector<uint32_t>> FindUnchangedBuckets();
  // For clusters below version 9.
  absl::Status CopyEachBucket();
  absl::Status WriteBucket(uint32_t bucket, const BackupDirectory::Keys& keys);

  const CommandCall call_;
  const BackupDirectory& directory_;
  const ReusableBuckets& reusable_;
  const uint32_t shard_;
  Patience& patience_;
  BackupApi::HeldShard held_;
  std::map<uint32_t, BackupDirectory::Manifest::Bucket> buckets_;
  uint64_t leased_keys_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_
