// Groups a shard's keys by bucket, in the order in which they were added. What exceeds a memory limit goes to one
// temporary file, which is unlinked as soon as it is open, so an interrupted backup leaves nothing behind.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clients/cpp/backup_api.h"
#include "support/file.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

// Errors of the file are kInternal. After one, the spool must not be used any more.
class BackupSpool {
 public:
  explicit BackupSpool(std::string path, size_t max_buffered_bytes = 16 << 20)
      : path_(std::move(path)), max_buffered_bytes_(max_buffered_bytes) {}

  absl::Status Add(const std::vector<BackupApi::Key>& keys);
  // Removes and returns the keys of a bucket.
  absl::StatusOr<std::vector<BackupApi::Key>> Take(uint32_t bucket);

 private:
  struct Extent {
    off_t offset = 0;
    size_t bytes = 0;
  };

  absl::Status Spill();

  const std::string path_;
  const size_t max_buffered_bytes_;
  std::map<uint32_t, kv::v1::RestoreKeysRequest> buffered_;
  size_t buffered_bytes_ = 0;
  std::optional<file::Descriptor> file_;
  off_t file_bytes_ = 0;
  std::map<uint32_t, std::vector<Extent>> spilled_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_SPOOL_H_
