// Turns a shard's keys, which arrive in key order, into one file for each bucket. What exceeds a memory limit waits in
// a scratch file.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_io.h"
#include "apps/cli/backup/backup_writer.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

// After an error, the spool must not be used any more.
class BackupSpool {
 public:
  BackupSpool(BackupWriter& writer, size_t max_buffered_bytes)
      : writer_(writer), max_buffered_bytes_(max_buffered_bytes) {}

  absl::Status Add(const std::vector<BackupApi::Key>& keys);
  bool empty() const { return buckets_.empty(); }
  // Writes the file of the lowest bucket, and removes that from the spool.
  absl::StatusOr<BackupFile> WriteNext();

 private:
  // Its file is the spilled extents followed by the buffer, since serialized messages can be concatenated.
  struct SpooledBucket {
    std::vector<FileExtent> spilled;
    std::string buffered;
    uint64_t bytes = 0;
    RunningChecksum checksum;
    uint64_t keys = 0;
  };

  absl::Status Spill();

  BackupWriter& writer_;
  const size_t max_buffered_bytes_;
  std::map<uint32_t, SpooledBucket> buckets_;
  size_t buffered_bytes_ = 0;
  std::optional<LocalFile> scratch_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_
