// The disk under the Raft logs of all copies on a node. It blocks; the LogWriter (log_writer.h) is its only writer.
//
//   Threads: one Write at a time; the other calls may run beside it, but for a shard that is being written.
//   Errors:  after a Write that failed, the content of the disk is unknown. The caller ends the process.
#ifndef TROUPE_KVSTORE_STORAGE_LOG_STORE_H_
#define TROUPE_KVSTORE_STORAGE_LOG_STORE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/storage/copy.h"

namespace troupe {

// Counts by name, as in "block_cache_hits". All of them only grow.
using EngineCounts = std::vector<std::pair<std::string, uint64_t>>;

// What one copy wants on disk. Its parts are done in the order in which they stand here, and all of them or none.
struct LogWrite {
  ShardId shard = 0;
  // Becomes the shard's copy on this node, in place of the present one, whose log is dropped. Needs `hard_state`.
  std::optional<Copy> begin;
  // Drops the log up to this point, which lies in it. The state must be on disk up to there.
  std::optional<raft::LogPoint> compact;
  std::optional<raft::HardState> hard_state;
  // These entries replace whatever the log has from the index of the first one on.
  std::vector<raft::EntryPtr> append;
  // This number is taken from now on, and so are all below it. A state of the shard is fetched under it.
  std::optional<StateId> take_state;
  // Whether somebody relies on this write. One that need not be synced may be lost in a crash, with all after it. (A
  // commit index alone is not worth a write: it is learnt again.)
  bool sync = false;
  // Erases the shard's replica, log and unfinished state, and leaves its ID as a tombstone. Stands alone in its write.
  bool erase = false;
  // Becomes LogStore::SavedMap. It belongs to no shard.
  std::optional<std::string> cluster_map;
  // With `take_state`: nothing is fetched under the number, so it does not become LogStore::Unfinished.
  bool only_reserves = false;

  bool empty() const {
    return !begin && !compact && !hard_state && append.empty() && !take_state && !erase && !cluster_map;
  }
};

// What a copy starts from.
struct StoredLog {
  Copy copy;
  raft::HardState hard_state;
  std::vector<raft::EntryPtr> entries;  // the log after copy.start
};

class LogStore {
 public:
  virtual ~LogStore() = default;

  // Makes all writes in order, or none. With `sync`, they and all writes before them are durable on return.
  virtual absl::Status Write(const std::vector<const LogWrite*>& writes, bool sync) = 0;

  // The copies on this node.
  virtual std::map<ShardId, Copy> Copies() const = 0;
  // The highest number that was taken for a state; 0 if none was.
  virtual StateId highest_state() const = 0;
  // The last states that were taken for shards and have not become those of their copies.
  virtual std::map<ShardId, StateId> Unfinished() const = 0;
  // The last replica of each shard that was erased. Neither it nor one with a lower ID may be created again, because it
  // would have forgotten its votes.
  virtual std::map<ShardId, raft::ReplicaId> Tombstones() const { return {}; }
  // The last LogWrite::cluster_map; empty if there was none.
  virtual std::string SavedMap() const { return ""; }
  // The shard must have a copy here. Damage is kDataLoss.
  virtual absl::StatusOr<StoredLog> Load(ShardId shard) = 0;

  // Reads all files, and checks their checksums. kDataLoss says which one is damaged.
  virtual absl::Status CheckFiles() = 0;

  // The log has lost something without saying so. Lets the next start refuse it.
  virtual absl::Status GiveUp() = 0;

  // What is in memory, and will take room on the disk.
  virtual uint64_t pending_bytes() const { return 0; }

  // What the engine under the store has counted since it was opened; empty if it counts nothing.
  virtual EngineCounts counts() const { return {}; }

  // The cluster's clock as it was kept last; 0 if it never was.
  virtual uint64_t clock() const = 0;
  // Keeps it for the next start. To be called once a second, also beside a Write.
  virtual absl::Status KeepClock(uint64_t clock) = 0;

  // The checkpoint of the shard clocks (replica/shard_clocks.h). None if there never was one; empty if it is damaged.
  virtual std::optional<std::string> SavedShardClocks() const { return ""; }
  // The checkpoint becomes durable together with the cluster's clock.
  virtual absl::Status SaveShardClocks(const std::string&) { return absl::OkStatus(); }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_LOG_STORE_H_
