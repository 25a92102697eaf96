// The data directory of a stopped node, locked for a recovery.
//
// A plan is applied in two phases. Begin stores it in the directory, after which no node starts there. Finish rewrites
// the stores and the identity, and then removes the plan. Both may be repeated after a crash at any point.
#ifndef TROUPE_KVSTORE_RECOVERY_SURVIVOR_H_
#define TROUPE_KVSTORE_RECOVERY_SURVIVOR_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/directory/data_dir.h"
#include "kvstore/recovery/recovery_plan.h"

namespace troupe::recovery {

class Survivor {
 public:
  // Refuses a directory that is in use, or has no replicas' store.
  static absl::StatusOr<Survivor> Open(const std::string& path);

  const DataDir& directory() const { return *directory_; }
  // The plan of a recovery that was interrupted here.
  const std::optional<Plan>& unfinished() const { return unfinished_; }

  // Reads all data, and changes none.
  absl::StatusOr<RecoveryReport> Inspect() const;

  bool HasFinished(const Plan& plan) const;
  // Refuses a plan that is not for this directory as it is now. Changes nothing.
  absl::Status Check(const Plan& plan) const;
  // These require a plan that has passed Check.
  absl::Status Begin(const Plan& plan);
  absl::Status Finish(const Plan& plan);
  // Where Finish keeps the files of a damaged log; none if the log is intact.
  std::optional<std::string> DamagedLogPath(const Plan& plan) const;

 private:
  Survivor(std::unique_ptr<DataDir> directory, std::optional<Plan> unfinished)
      : directory_(std::move(directory)), unfinished_(std::move(unfinished)) {}

  absl::StatusOr<bool> StoresMatch(const RecoveryReport& report) const;

  std::unique_ptr<DataDir> directory_;
  std::optional<Plan> unfinished_;
};

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_SURVIVOR_H_
