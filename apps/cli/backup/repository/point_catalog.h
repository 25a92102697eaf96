// The points of a repository that can be restored: lists them, chooses one by its time, and checks their files.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CATALOG_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CATALOG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/repository/repository.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

class PointCatalog {
 public:
  struct Entry {
    PointTime time = 0;
    std::string name;    // of its manifest
    uint64_t bytes = 0;  // of its own files

    bool is_plain() const { return name == kBackupManifestName; }
  };
  struct Damage {
    std::vector<absl::Status> files;
    std::optional<PointTime> newest_whole;
  };

  // The repository must have been listed, and outlive the catalog. kNotFound: it has no point.
  static absl::StatusOr<PointCatalog> Read(const Repository& repository);

  // From the oldest to the newest, and never empty.
  const std::vector<Entry>& entries() const { return entries_; }
  // The last point at or before this time. kNotFound: there is none.
  absl::StatusOr<Entry> Find(PointTime at) const;
  // The highest revision that any shard had in the newest point.
  uint64_t highest_revision() const { return highest_revision_; }

  // Reads all files that the points up to this time need, apart from a plain backup's.
  absl::StatusOr<Damage> Check(PointTime until, ProgressLine& progress) const;

 private:
  explicit PointCatalog(const Repository& repository) : repository_(&repository) {}

  absl::Status AddPlainBackup();
  absl::Status AddPoints();

  const Repository* repository_;
  std::vector<Entry> entries_;
  PointTime kept_from_ = 0;
  uint64_t highest_revision_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CATALOG_H_
