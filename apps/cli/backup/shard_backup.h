// Backs up the keys of one shard from one view, by writing the files of its changed buckets.
#ifndef TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_spool.h"
#include "apps/cli/backup/backup_writer.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

using BucketFiles = std::map<uint32_t, BackupFile>;

struct ShardKeys {
  BucketFiles buckets;
  uint64_t leased_keys = 0;
};

// It retries transient errors on the same view, and returns kAborted if that is lost.
class ShardBackup {
 public:
  struct Shared {
    BackupApi& api;
    BackupWriter& writer;
    // Files that the writer has, which are kept if their buckets' hashes are unchanged.
    const BucketFiles& reusable;
    ProgressLine& progress;
  };

  ShardBackup(const Shared& shared, uint32_t shard, const BackupApi::HeldShard& held, Patience& patience)
      : shared_(shared), shard_(shard), held_(held), patience_(patience) {}

  absl::StatusOr<ShardKeys> Run() &&;

 private:
  uint32_t BucketCount() const { return held_.last_bucket - held_.first_bucket + 1; }
  absl::Status CopyInOnePass();
  // The buckets that need not be read, ascending: those that are unchanged or empty.
  absl::StatusOr<std::vector<uint32_t>> FindUnchangedBuckets();
  void Reuse(const BackupFile& bucket);
  absl::Status WriteBuckets(BackupSpool& spool);

  const Shared shared_;
  const uint32_t shard_;
  const BackupApi::HeldShard held_;
  Patience& patience_;
  ShardKeys keys_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_SHARD_BACKUP_H_
