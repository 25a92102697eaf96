// Stores the rows of one restore point: for each shard of a snapshot either its changes or a full copy.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_WRITER_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_WRITER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/repository/destination.h"
#include "apps/cli/backup/repository/point_format.h"
#include "apps/cli/backup/snapshot_copier.h"

namespace troupe {

// Lists the snapshot's shards in a new manifest. Those whose `copied_at` is `time` are to be copied in full.
//
// A shard's changes are enough if `previous` has its position. But a restore reads all changes since the shard's copy,
// and retention cannot delete them. So a shard is copied again when its changes outweigh its copy, or that is older
// than a day or than `keep`. A point copies only one shard for these reasons, so that there is no burst; more only if
// points are too rare to copy all shards within `keep`.
RestorePoint PlanPoint(const std::vector<BackupApi::HeldShard>& views, const RestorePoint* previous, PointTime time,
                       absl::Duration keep);

// What the rows that a point has stored add up to.
struct PointContents {
  uint64_t changed_rows = 0;
  uint32_t copied_shards = 0;
  uint32_t shards_without_notes = 0;  // those that were copied because their changes were unknown
  // These count the rows of the copied shards.
  uint64_t keys = 0;
  uint64_t key_bytes = 0;
  uint64_t user_rows = 0;
  ActorCounts actors;
  uint64_t actor_bytes = 0;
  uint64_t keyspace_bytes = 0;
  // Those whose restore or import was unfinished.
  std::vector<std::string> loading_keyspaces;
};

// Its shards may be written at the same time.
class PointWriter {
 public:
  // `point` comes from PlanPoint with `previous`.
  PointWriter(Destination& destination, RestorePoint point, const RestorePoint* previous, ProgressLine& progress)
      : destination_(destination),
        previous_(previous),
        progress_(progress),
        time_(point.time()),
        point_(std::move(point)) {}

  absl::Status WriteShard(const ShardView& view);
  // Stores the remaining rows. The caller then commits the point, by storing its manifest.
  absl::Status Finish();
  // In place of that: deletes what was stored, if that is possible.
  void Discard();

  RestorePoint point() const;
  PointContents contents() const;

 private:
  class ShardFile;

  absl::Status Store(const std::string& bytes, uint32_t first_bucket, uint32_t last_bucket);
  // Adds frames to the file that all shards share for what is too small for a file of their own.
  absl::Status Share(const std::string& frames);

  Destination& destination_;
  const RestorePoint* const previous_;
  ProgressLine& progress_;
  const PointTime time_;
  mutable Mutex mutex_;
  RestorePoint point_ TROUPE_GUARDED_BY(mutex_);
  PointContents contents_ TROUPE_GUARDED_BY(mutex_);
  std::string shared_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_WRITER_H_
