// A backup in a directory. Only the owner can read the files.
//
// A new backup in the same directory writes only the files that have changed, and those have other names. The new
// MANIFEST takes the old one's place at the very end, so a backup that was cut off leaves the one before it whole.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/backup_writer.h"
#include "support/file.h"

namespace troupe {

class BackupDirectory final : public BackupWriter {
 public:
  // Errors are those of BackupReader::Open.
  static absl::StatusOr<BackupReader> OpenToRead(const std::string& path);
  // Opens the directory for a backup of this cluster, and makes it where it is missing. Keeps other backups out until
  // the object is gone.
  //   kFailedPrecondition: the directory holds something else, such as another cluster's backup, or is being written.
  static absl::StatusOr<std::unique_ptr<BackupDirectory>> OpenToWrite(const std::string& path,
                                                                      const std::string& cluster_id);

  // Empty before the first backup.
  const BackupManifest& previous() const { return previous_; }
  // Whether the file is there, and has its size and checksum.
  bool HasIntact(const BackupFile& entry) const;

  absl::Status Write(const BackupFile& entry, const ByteSource& contents) override;
  absl::StatusOr<LocalFile> CreateScratch() override;
  // Also removes the files that are not listed any more.
  absl::Status Commit(const BackupManifest& manifest) override;
  void Discard() override { RemoveFilesNotIn(previous_); }
  bool replaces_backup() const override { return !previous_.cluster_id().empty(); }

 private:
  explicit BackupDirectory(std::string path) : path_(std::move(path)) {}

  std::string PathOf(const std::string& name) const { return path_ + "/" + name; }
  absl::Status Lock();
  // Looks whether the directory holds anything but what a first backup leaves that was cut off.
  absl::Status CheckUnused() const;
  void RemoveFilesNotIn(const BackupManifest& manifest);

  const std::string path_;
  file::Descriptor lock_;
  BackupManifest previous_;
  Mutex scratch_name_;  // all scratch files are created under one name
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_
