// The end of a repository to which a backup adds its points: which point the next one builds on, and which files are
// no longer needed.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CHAIN_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CHAIN_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/backup/repository/repository.h"

namespace troupe {

class PointChain {
 public:
  // So many points stay however old they are, because a pause between two points counts for at most a sixth of `keep`.
  // Otherwise one point after a long outage, or under a clock that is far ahead, would expire the whole history.
  static constexpr size_t kMinKeptPoints = 7;

  static constexpr absl::Duration kDefaultKeep = absl::Hours(7 * 24);
  // Younger files without a manifest may be those of a backup that still runs, since not every writer sees the lock.
  static constexpr absl::Duration kUnfinishedGrace = absl::Hours(1);

  // The repository must outlive the chain. Without `keep`, points are kept for as long as before.
  PointChain(Repository& repository, std::optional<absl::Duration> keep) : repository_(repository), keep_(keep) {}

  // Lists the repository, and changes nothing. kFailedPrecondition: it has another cluster's backup, or something else.
  absl::Status CheckOwner(const std::string& cluster_id);
  // Follows CheckOwner, and finds out whether the newest point is whole. That is quick if this chain has stored it.
  absl::Status Load();
  // Lists the repository again, to find that out anew.
  absl::Status Recheck();
  // Deletes what interrupted backups have left.
  absl::Status DeleteUnfinished(absl::Time now);

  // Never 0. Until the repository has a point, it follows from the destination's name.
  uint64_t repository_id() const;
  absl::Duration keep() const;

  bool empty() const { return repository_.points().empty() && !repository_.has_plain_backup(); }
  // The point whose changes the next one may store; null if the next one must copy all shards.
  const RestorePoint* previous() const {
    return newest_.has_value() && damage_.ok() && !newest_->manifest.incomplete() ? &newest_->manifest : nullptr;
  }
  // Why the newest point is not whole.
  const absl::Status& damage() const { return damage_; }
  // The time for a point whose snapshot has just returned. It is after all earlier points, whatever the clock says.
  PointTime NextTime(absl::Time now) const;

  // Completes the manifest, and stores it.
  absl::Status Commit(RestorePoint& point, absl::Time now);
  // Deletes the files that only expired points need.
  absl::Status DeleteExpired();
  // Points expire when a new one is stored, which a full destination prevents. So if `keep` was lowered, this lets them
  // expire at once. Returns whether it has deleted any.
  bool MakeRoom(absl::Time now);

 private:
  void AddNeededFiles(const NamedPoint& point);
  void CheckNeededFiles();
  PointTime KeptFromAt(PointTime time) const;

  Repository& repository_;
  const std::optional<absl::Duration> keep_;
  std::optional<NamedPoint> newest_;  // among those whose manifest is intact
  PointTime plain_backup_time_ = 0;
  std::string loaded_;         // the name of the point that `needed_` and `damage_` describe
  Destination::Sizes needed_;  // by that point
  absl::Status damage_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_CHAIN_H_
