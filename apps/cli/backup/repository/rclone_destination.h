// A destination that is reached by running rclone, which knows S3 and many other services, their credentials, and
// encryption.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_RCLONE_DESTINATION_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_RCLONE_DESTINATION_H_

#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "apps/cli/backup/repository/destination.h"

namespace troupe {

class RcloneDestination final : public Destination {
 public:
  // `name` is rclone:REMOTE:PATH.
  RcloneDestination(std::string name, absl::Duration timeout, const std::atomic<bool>& interrupted)
      : Destination(std::move(name)), timeout_(timeout), interrupted_(interrupted) {}

  std::string UniqueName() const override { return PathOf(""); }
  absl::StatusOr<Sizes> List() override;
  absl::StatusOr<Files> Get(const std::vector<std::string>& names) override;
  absl::Status Put(const std::string& name, std::string_view bytes) override;
  absl::Status Delete(const std::vector<std::string>& names) override;
  absl::StatusOr<file::Descriptor> TryLock() override { return absl::UnimplementedError("rclone has no locks"); }

 private:
  // The path that rclone understands.
  std::string Remote(const std::string& file = "") const { return PathOf(file).substr(sizeof(kRclonePrefix) - 1); }
  // Returns what rclone prints. kNotFound: the directory does not exist.
  absl::StatusOr<std::string> Run(const char* doing, std::vector<std::string> arguments,
                                  std::string_view input = {}) const;

  const absl::Duration timeout_;
  const std::atomic<bool>& interrupted_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_RCLONE_DESTINATION_H_
