// DIR/migration.tmp/, where new stores are built before they replace the store of release 0.1 in DIR/state/.
#ifndef TROUPE_KVSTORE_MIGRATION_STAGING_DIRECTORY_H_
#define TROUPE_KVSTORE_MIGRATION_STAGING_DIRECTORY_H_

#include <string>

#include "absl/status/status.h"

namespace troupe {

// Each operation can be repeated after a crash at any point in it.
class StagingDirectory {
 public:
  explicit StagingDirectory(const std::string& data_dir) : data_dir_(data_dir), path_(data_dir + "/migration.tmp") {}

  const std::string& path() const { return path_; }
  bool exists() const;

  // Fails if Install would not be able to rename the stores.
  absl::Status Create() const;
  // Deletes what an uncommitted attempt has left. Fails if Install has begun: this may then be all the data there is.
  absl::Status Discard() const;
  // Moves the old store in here, and the new stores into the data directory.
  absl::Status Install() const;
  // Deletes the staging directory, and after Install the old store with it.
  absl::Status Remove() const;

 private:
  std::string retired_path() const { return path_ + "/old-state"; }
  absl::Status Move(const std::string& from, const std::string& to) const;

  const std::string data_dir_;
  const std::string path_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_STAGING_DIRECTORY_H_
