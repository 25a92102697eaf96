// The requests with which backups read a shard's content, and verification compares it between replicas.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_CONTENT_REQUESTS_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_CONTENT_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

// Marks a place in the log at which all replicas take hashes of their content. The answer is the index of that entry.
struct MarkContent {
  using Result = uint64_t;
};
// The hashes of a replica's content, a bucket after the other.
struct CopyContent {
  int first_bucket = 0;
  std::vector<ContentHash> buckets;
};
// Asks any replica for its hashes at such a place. The answer comes when they are there. kUnavailable: the replica has
// not taken them, since it got its state from another one, or has taken later ones.
struct GetContent {
  using Result = CopyContent;
  uint64_t index = 0;
};

// The replica's content differs from that of most others, so it is to be replaced.
struct Distrust {};

// A step of a backup, or of the leader on behalf of the disks (change_notes.h). It is safe to repeat. The answer comes
// when the step is applied, and is the index of its entry, or 0 if it needed none.
// Errors: kAlreadyExists, the shard follows a continuous backup to another repository.
struct TrackChanges {
  using Result = uint64_t;
  // The numbers are stored.
  enum class Step : uint8_t {
    kStart = 1,  // before a snapshot: changes are noted from now on
    kStored,     // after it: a restore point has the changes up to `stored_offset`
    kForget,     // there is no backup any more
    kGiveWay,    // drops the notes that a point has stored, or if there are none, stops noting changes
  };

  Step step = Step::kStart;
  uint64_t repository = 0;
  uint64_t interval_ms = 0;  // 0 unless the backup is continuous
  uint64_t point_age_ms = 0;
  uint64_t stored_offset = 0;
};

// A part of a shard's keys or system rows, as it was at one moment.
struct BucketPart {
  std::vector<KeyRecord> records;  // also those that have expired; a deleted row has version 0
  bool more = false;
  uint64_t clock = 0;                 // the shard's
  std::string next = {};              // the cursor of a pass
  std::vector<uint64_t> hashes = {};  // see ShardPass
};
// A step of one pass over the users' keys of all buckets.
struct ShardPass {
  std::string cursor = {};
  std::vector<uint32_t> skip_buckets = {};
  // If there are any, the keys are added to these hashes of the requested bucket and those after it, and not returned.
  std::vector<uint64_t> hashes = {};
};
// A step of one pass over the rows that have changed after a position.
struct ChangePass {
  ChangePosition after;
  std::string cursor = {};
};
// Reads system rows, or a step of either pass.
struct ReadBucketPart {
  using Result = BucketPart;
  uint64_t view = 0;  // held by a scan (ScanShard)
  int bucket = 0;
  std::string after = {};  // the key of the last system row of the part before
  // Reads the system rows of the bucket's whole shard, beginning after this kind and the key `after`.
  std::optional<SystemKind> system_rows_after = std::nullopt;
  std::optional<ShardPass> pass = std::nullopt;
  std::optional<ChangePass> changes = std::nullopt;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_CONTENT_REQUESTS_H_
