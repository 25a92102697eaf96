// The restore points at a destination (point_format.h), as of its last listing.
//
// A destination may also have one backup in the format of an archive, which an earlier release has written, or tar has
// unpacked. That *plain backup* counts as a point. No other point depends on it, and it is never changed or deleted.
//
// Besides those of the destination, the errors are kDataLoss for a file that is missing or damaged, and
// kFailedPrecondition for one of a newer format. Their messages name the file.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/repository/destination.h"
#include "apps/cli/backup/repository/point_format.h"

namespace troupe {

struct NamedPoint {
  std::string name;  // of the manifest
  RestorePoint manifest;
};

class Repository {
 public:
  // They get each file or its error, and end the reading with an error of their own.
  using FileVisitor = std::function<absl::Status(const std::string& name, absl::StatusOr<std::string> bytes)>;
  using PointVisitor = std::function<absl::Status(const std::string& name, absl::StatusOr<RestorePoint> manifest)>;

  explicit Repository(std::shared_ptr<Destination> destination) : destination_(std::move(destination)) {}

  absl::Status List();

  Destination& destination() const { return *destination_; }
  const Destination::Sizes& files() const { return files_; }
  // The names of the manifests, from the oldest to the newest. Some of those points may have expired.
  const std::vector<std::string>& points() const { return points_; }
  // For the writer, which thus need not list the destination again.
  void AddPoint(const NamedPoint& point, uint64_t manifest_bytes);
  // Deletes the manifests first, so that no point is left without its data.
  absl::Status Delete(const std::function<bool(const std::string& name)>& is_unneeded);

  bool has_plain_backup() const { return files_.contains(kBackupManifestName); }
  absl::StatusOr<BackupReader> OpenPlainBackup() const;

  // These two keep the order of the names, and check each file against the checksum in its name.
  absl::Status ReadFiles(const std::vector<std::string>& names, const FileVisitor& visit) const;
  absl::Status ReadPoints(const std::vector<std::string>& names, const PointVisitor& visit) const;
  absl::StatusOr<NamedPoint> ReadPoint(const std::string& name) const;
  // The newest point whose manifest is intact. None if there are no points, and an error if all are damaged.
  absl::StatusOr<std::optional<NamedPoint>> ReadNewestPoint() const;
  // Passes the point, and then those whose rows it needs, from the newest to the oldest.
  absl::Status ReadChain(const NamedPoint& point, const std::function<void(const NamedPoint&)>& visit) const;

  absl::Status MissingFileError(const std::string& name) const;
  // Puts the file's name before the message of an error from point_format.h.
  absl::Status AboutFile(const std::string& name, const absl::Status& error) const;

 private:
  absl::StatusOr<std::string> ReadChecked(const std::string& name, const Destination::Files& fetched) const;

  const std::shared_ptr<Destination> destination_;
  Destination::Sizes files_;
  std::vector<std::string> points_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_H_
