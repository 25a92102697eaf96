// Where a repository's files are: a directory, or anything that rclone reaches. The files lie side by side, and none is
// ever changed.
//
// Errors of the destination are kInternal, and kFailedPrecondition if another attempt cannot help.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_DESTINATION_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_DESTINATION_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/cli/backup/backup_io.h"

namespace troupe {

// Several threads may call Put at once.
class Destination {
 public:
  using Sizes = std::map<std::string, uint64_t>;
  using Files = std::map<std::string, LocalFile>;

  virtual ~Destination() = default;

  // As the user has written it, for messages.
  const std::string& name() const { return name_; }
  std::string PathOf(const std::string& file) const;
  // It differs for different destinations, also on different machines.
  virtual std::string UniqueName() const = 0;

  // Empty if the destination does not exist.
  virtual absl::StatusOr<Sizes> List() = 0;
  // Leaves out the files that are missing.
  virtual absl::StatusOr<Files> Get(const std::vector<std::string>& names) = 0;
  // The file is durable when this returns.
  virtual absl::Status Put(const std::string& name, std::string_view bytes) = 0;
  // A missing file is no error.
  virtual absl::Status Delete(const std::vector<std::string>& names) = 0;

  // Creates the destination, and keeps other writers out while the descriptor is open.
  // kAborted: another writer has the lock. kUnimplemented: this kind of destination has no locks.
  virtual absl::StatusOr<file::Descriptor> TryLock() = 0;

 protected:
  explicit Destination(std::string name) : name_(std::move(name)) {}

 private:
  const std::string name_;
};

inline constexpr char kRclonePrefix[] = "rclone:";
// The end of the name of a file that is still being written.
inline constexpr char kUnfinishedSuffix[] = ".tmp";

absl::Status CheckDestinationName(const std::string& name);
// A call of rclone fails if the remote is silent for `timeout`, and ends with kCancelled once `interrupted` is set.
std::shared_ptr<Destination> MakeDestination(const std::string& name, absl::Duration timeout,
                                             const std::atomic<bool>& interrupted);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_DESTINATION_H_
