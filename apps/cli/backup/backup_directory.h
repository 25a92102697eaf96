// A backup on disk. DIR/MANIFEST lists a file for each bucket that has keys, one for the users, and any number for the
// actors, with checksums; its own is its last line. Only the owner can read the files.
//
// A new backup in the same directory writes only the buckets that have changed. The new MANIFEST takes the old one's
// place at the very end, so a backup that was cut off leaves the one before it whole.
//
// Error messages contain paths as they are; escape them before printing.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clients/cpp/backup_api.h"
#include "troupe/internal/v1/export.pb.h"

namespace troupe {

class BackupDirectory {
 public:
  using Manifest = internal::v1::BackupManifest;
  using Keys = std::vector<BackupApi::Key>;
  using SystemRows = std::vector<BackupApi::SystemRow>;
  // A backup has the lowest format that its contents allow, so that no release restores only a part of it.
  static constexpr uint32_t kFormat = 3;

  // Opens a finished backup.
  //   kNotFound:           there is none.
  //   kFailedPrecondition: it is of a newer format.
  //   kDataLoss:           MANIFEST is damaged, or beyond the limits of size and depth.
  //   kInternal:           MANIFEST cannot be read.
  static absl::StatusOr<BackupDirectory> Open(std::string path);
  // Opens the directory for a backup of this cluster, and makes it where it is missing. Keeps other backups out until
  // the object is gone.
  //   kFailedPrecondition: the directory holds something else, such as another cluster's backup, or is being written.
  static absl::StatusOr<BackupDirectory> OpenToWrite(std::string path, const std::string& cluster_id);

  const Manifest& manifest() const { return manifest_; }
  // What the last backup has of a bucket; null if nothing.
  const Manifest::Bucket* Find(uint32_t bucket) const;

  // Writes the file of a bucket, which must have keys. It counts once Commit has its entry.
  absl::StatusOr<Manifest::Bucket> Write(uint32_t bucket, const Keys& keys) const;
  // kDataLoss: the file is gone, or not as it was written.
  absl::StatusOr<Keys> Read(const Manifest::Bucket& bucket) const;
  // The same for a file of system rows.
  absl::StatusOr<Manifest::Bucket> WriteSystemRows(const SystemRows& rows) const;
  absl::StatusOr<SystemRows> ReadSystemRows(const Manifest::Bucket& entry) const;
  // None if the backup has no such file.
  absl::StatusOr<SystemRows> ReadUsers() const;
  // A path for a temporary file, until Commit.
  std::string ScratchPath() const;
  // Makes all durable, and removes what is not listed any more.
  absl::Status Commit(Manifest manifest);

 private:
  explicit BackupDirectory(std::string path) : path_(std::move(path)) {}

  absl::Status Lock();
  // Looks whether the directory holds anything but what a first backup leaves that was cut off.
  absl::Status CheckUnused() const;

  std::string path_;
  std::shared_ptr<void> lock_;
  Manifest manifest_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_DIRECTORY_H_
