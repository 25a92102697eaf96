// A backup as one tar archive: the files of backup_format.h, with MANIFEST last. An archive that was cut off has no
// manifest or no end marker, so it is never taken for a backup.
//
// It is ustar, with a pax header for a file of 8 GiB or more. A reader accepts the files in any order and in any one
// directory, and skips directories and an empty LOCK. It refuses other or repeated names, links, special files, padding
// that is not zero, and a file that exceeds its limit or fails its checksum. That detects damage, but not forgery.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_ARCHIVE_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_ARCHIVE_H_

#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "apps/cli/backup/backup_io.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/backup_writer.h"

struct archive;

namespace troupe {

// Sends each file at once. If the backup starts over, the archive keeps files that its manifest does not list.
class BackupArchiveWriter final : public BackupWriter {
 public:
  // The stream must outlive this object.
  explicit BackupArchiveWriter(const ArchiveStream& out);
  // Writes nothing more.
  ~BackupArchiveWriter() override;

  absl::Status Write(const BackupFile& entry, const ByteSource& contents) override;
  absl::StatusOr<LocalFile> CreateScratch() override { return LocalFile::CreateInTmpdir(); }
  // Completes the archive, after all other calls.
  absl::Status Commit(const BackupManifest& manifest);

 private:
  absl::Status Add(const std::string& name, uint64_t bytes, const ByteSource& contents) TROUPE_REQUIRES(mutex_);
  // Returns `status_`, which gets libarchive's error if a call has failed.
  absl::Status Check(bool succeeded) TROUPE_REQUIRES(mutex_);

  const ArchiveStream& out_;
  Mutex mutex_;
  archive* const archive_ TROUPE_GUARDED_BY(mutex_);
  absl::Status status_ TROUPE_GUARDED_BY(mutex_);  // the first error, after which all output is dropped
  std::set<std::string> names_ TROUPE_GUARDED_BY(mutex_);
};

// Reads an archive to its end, into an unlinked file in TMPDIR. Errors are those of the stream, of that file and of
// DecodeManifest, and kDataLoss if the archive is truncated or altered, or has anything but the files of a backup.
absl::StatusOr<BackupReader> ReadBackupArchive(const ArchiveStream& in);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_ARCHIVE_H_
