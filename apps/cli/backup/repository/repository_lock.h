// Keeps a second backup from writing to a repository. A directory has a lock of its own, which ends with its process.
// For any other destination, the lock is one of the cluster's.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_LOCK_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_LOCK_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "apps/cli/backup/repository/destination.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/lease_keeper.h"
#include "support/file.h"

namespace troupe {

// The names of the cluster's locks begin so. A lock's name is the tag of its keys.
inline constexpr char kRepositoryLockPrefix[] = "troupe-backup/";

class RepositoryLock {
 public:
  explicit RepositoryLock(CommandCall call) : call_(call) {}
  RepositoryLock(const RepositoryLock&) = delete;
  RepositoryLock& operator=(const RepositoryLock&) = delete;
  ~RepositoryLock();

  // kAborted: another backup has the lock. kResourceExhausted: the cluster has no space for it.
  absl::Status TryAcquire(Destination& destination, uint64_t repository_id);

  bool held() const { return file_.get() >= 0 || (holds_lease_ && keeper_->status().ok()); }
  // Whether the lock is a key of the cluster, with a lease.
  bool holds_lease() const { return holds_lease_; }

 private:
  const CommandCall call_;
  file::Descriptor file_;
  std::optional<LeaseKeeper> keeper_;
  bool holds_lease_ = false;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_REPOSITORY_LOCK_H_
