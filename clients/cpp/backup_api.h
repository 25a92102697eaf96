// The calls of troupe.kv.v1.BackupService, in plain structs: what backup, restore and verify are made of.
//
// They block, each until `timeout` from now at the latest. The errors are those of KvApi.
#ifndef TROUPE_CLIENTS_CPP_BACKUP_API_H_
#define TROUPE_CLIENTS_CPP_BACKUP_API_H_

#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

class BackupApi {
 public:
  struct Copy {
    std::string node;
    std::string error;  // why there is nothing to compare; empty if there is
    // The first and last slots of the parts in which the copy differs from most others.
    std::vector<std::pair<uint32_t, uint32_t>> differs_in;
    bool not_ready = false;  // ask again with the same place
  };
  struct ShardCopies {
    std::vector<Copy> copies;
    uint64_t keys = 0;
    uint64_t bytes = 0;
    uint64_t place = 0;
    // See VerifyShardResponse in backup.proto.
    uint32_t shard_id = 0;
    uint32_t first_bucket = 0;
    uint32_t last_bucket = 0;
    uint32_t shards = 0;
  };
  // See ChangePosition in backup.proto.
  struct Position {
    uint64_t offset = 0;  // 0 for none
    uint64_t stamp = 0;

    bool operator==(const Position&) const = default;
  };
  struct HeldShard {
    uint64_t moment = 0;  // 0 if the shard has no keys and no system rows
    uint64_t revision = 0;
    uint32_t first_bucket = 0;
    uint32_t last_bucket = 0;
    bool has_system_rows = false;
    // These two are set only in a snapshot.
    uint64_t clock = 0;
    Position position = {};
    bool continuous = false;  // as it was passed to OpenSnapshot
  };
  struct Key {
    std::string key;
    std::string value;
    uint64_t version = 0;
    uint64_t ttl_ms = 0;
  };
  // The cluster's own data, such as users and roles.
  struct SystemRow {
    uint32_t kind = 0;
    std::string key;
    std::string value;
    uint64_t version = 0;

    bool operator==(const SystemRow&) const = default;
  };
  struct ShardQuery {
    uint32_t shard = 0;
    uint64_t moment = 0;
    std::string cursor = {};  // that of the previous part
    bool continuous = false;
  };
  struct ShardPart {
    std::vector<Key> keys;  // those of any one bucket ascend, also across parts
    std::string cursor;     // empty after the last part
    uint64_t leased_keys = 0;
  };
  // See ReadChangedRowsResponse in backup.proto.
  struct ChangedRows {
    std::vector<Key> keys;
    std::vector<SystemRow> rows;
    std::vector<SystemRow> deleted;
    std::string cursor;  // empty after the last part
  };
  // See TrackBackupRequest in backup.proto.
  struct Tracking {
    uint64_t repository = 0;
    absl::Duration interval = {};
    std::vector<HeldShard> stored = {};
    absl::Duration point_age = {};
  };
  // See BackupStatus in cluster.proto.
  struct Progress {
    bool has_point = false;
    absl::Duration age = {};
    absl::Duration interval = {};
    bool late = false;
  };

  struct SystemQuery {
    uint32_t shard = 0;
    uint64_t moment = 0;
    uint32_t after_kind = 0;  // these two are those of the previous part's last row
    std::string after_key = {};
    bool renew_only = false;      // reads nothing, and keeps the shard held
    bool with_keyspaces = false;  // without it, a part with rows of etcd keyspaces is an error
    bool continuous = false;
  };
  struct SystemPart {
    std::vector<SystemRow> rows;  // ascending by kind and key; not empty if there are more
    bool more = false;
  };
  struct ActorRestoreMark {
    uint64_t backup = 0;
    uint64_t steps = 0;
  };
  struct RestoredKeys {
    uint64_t written = 0;
    uint64_t kept = 0;
    uint64_t differing = 0;  // among those that were kept
  };
  struct RestoreRecord {
    uint64_t id = 0;  // identifies the backup; 0 if there is no record
    std::string description = {};
    bool finished = false;
  };

  virtual ~BackupApi() = default;

  // `place` is 0, or that of an answer whose copies were not ready.
  virtual absl::StatusOr<ShardCopies> VerifyShard(uint32_t shard, uint64_t place, absl::Duration timeout) = 0;
  // Gives what is damaged in a node's files; empty if nothing is.
  virtual absl::StatusOr<std::string> VerifyFiles(const std::string& node, absl::Duration timeout) = 0;
  // Holds the shard that is at this position now.
  virtual absl::StatusOr<HeldShard> HoldShard(uint32_t position, absl::Duration timeout) = 0;
  virtual absl::Status RestoreKeys(const std::vector<Key>& keys, absl::Duration timeout) = 0;

  virtual absl::StatusOr<SystemPart> ReadSystemRows(const SystemQuery& query, absl::Duration timeout) = 0;
  // Writes all rows, whose keys share a hash tag. Returns false, and writes none, if one of them exists.
  virtual absl::StatusOr<bool> RestoreSystemRows(const std::vector<SystemRow>& rows, absl::Duration timeout) = 0;
  // Raises every shard's revision far above this one. Returns a revision that all shards have passed.
  virtual absl::StatusOr<uint64_t> RaiseRevisions(uint64_t highest_old_revision, absl::Duration timeout) = 0;
  // Reads a part of a held shard.
  virtual absl::StatusOr<ShardPart> ReadShard(const ShardQuery& query, absl::Duration timeout) = 0;
  // Reads a part of what has changed after the position. kOutOfRange if the shard does not know all of that.
  virtual absl::StatusOr<ChangedRows> ReadChangedRows(uint64_t moment, Position after, const std::string& cursor,
                                                      absl::Duration timeout) = 0;

  // Holds all shards at one point in time, and returns them in order. Their moments outlast changes of leader.
  // Automatic splits wait for the calls of a backup, unless that is `continuous`.
  virtual absl::StatusOr<std::vector<HeldShard>> OpenSnapshot(absl::Duration timeout, bool continuous = false) = 0;
  virtual absl::Status CloseSnapshot(const std::vector<HeldShard>& shards, absl::Duration timeout) = 0;
  // kAlreadyExists if this backup is continuous, and the cluster has a continuous backup to another repository.
  virtual absl::Status TrackBackup(const Tracking& tracking, absl::Duration timeout) = 0;
  virtual absl::Status ForgetBackup(absl::Duration timeout) = 0;

  // Writes the keys that do not exist.
  virtual absl::StatusOr<RestoredKeys> RestoreMissingKeys(const std::vector<Key>& keys, absl::Duration timeout) = 0;
  // Stores `record` if the cluster's has the same ID or the ID `replaces`, and returns the cluster's. An empty record
  // only reads.
  virtual absl::StatusOr<RestoreRecord> RecordRestore(const RestoreRecord& record, uint64_t replaces,
                                                      absl::Duration timeout) = 0;

  // Returns the key of a conflicting row; empty if there is none.
  virtual absl::StatusOr<std::string> RestoreActorRows(std::span<const SystemRow> rows, absl::Duration timeout) = 0;
  virtual absl::StatusOr<ActorRestoreMark> TrackActorRestore(const ActorRestoreMark& reached,
                                                             absl::Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_BACKUP_API_H_
