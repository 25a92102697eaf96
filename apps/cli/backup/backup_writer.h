// Where the files of a backup go: into an archive (backup_archive.h), or into TMPDIR when a restore point is merged.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_WRITER_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_WRITER_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_io.h"
#include "kvstore/keyspace/content_hash.h"

namespace troupe {

// Several threads may write at once.
class BackupWriter {
 public:
  virtual ~BackupWriter() = default;

  // Stores a file, unless it is there already. It counts once the manifest has its entry.
  virtual absl::Status Write(const BackupFile& entry, const ByteSource& contents) = 0;
  virtual absl::StatusOr<LocalFile> CreateScratch() = 0;

  // `bytes` is a serialized RestoreSystemRowsRequest with that many rows.
  absl::StatusOr<BackupFile> WriteSystemRows(const std::string& bytes, uint64_t rows) {
    if (bytes.size() > kMaxBackupFileBytes) return absl::OutOfRangeError("the system rows exceed a gigabyte");
    BackupFile entry;
    entry.set_keys(rows);
    entry.set_bytes(bytes.size());
    entry.set_checksum(HashText(ChecksumOf(bytes)));
    entry.set_file(SystemFileName(entry.checksum()));
    absl::Status written = Write(entry, [&](const ByteSink& sink) { return sink(bytes); });
    if (!written.ok()) return written;
    return entry;
  }
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_WRITER_H_
