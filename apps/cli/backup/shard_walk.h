// Goes through all buckets by the positions of their shards, which shift when a shard splits.
#ifndef TROUPE_APPS_CLI_BACKUP_SHARD_WALK_H_
#define TROUPE_APPS_CLI_BACKUP_SHARD_WALK_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {

class ShardWalk {
 public:
  bool done() const { return next_bucket_ >= kBuckets; }
  // The position to ask for.
  uint32_t position() const { return position_; }

  // Takes the buckets that a node has reported for position(). Returns whether they are the next ones. If not, the
  // caller ignores that reply, and the position moves towards them.
  absl::StatusOr<bool> Advance(uint32_t first_bucket, uint32_t last_bucket) {
    if (++steps_ > kMaxSteps) return absl::AbortedError("the nodes disagree on the shards; try again");
    first_bucket > next_bucket_ ? --position_ : ++position_;
    if (first_bucket != next_bucket_) return false;
    next_bucket_ = last_bucket + 1;
    return true;
  }

 private:
  // One for each shard, and a few for each split.
  static constexpr int kMaxSteps = 4 * kBuckets;

  uint32_t position_ = 0;
  uint32_t next_bucket_ = 0;
  int steps_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_SHARD_WALK_H_
