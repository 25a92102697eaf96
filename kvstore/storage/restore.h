// What a node finds on its disk at a start.
#ifndef TROUPE_KVSTORE_STORAGE_RESTORE_H_
#define TROUPE_KVSTORE_STORAGE_RESTORE_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/raft/raft.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

struct RestoredCopy {
  Copy copy;
  raft::Restored raft;
  // Why the state cannot be used. The rest is not set then, and the copy needs the state of another node.
  absl::Status damage;
  AppliedPoint applied;  // the state is brought up from here
  std::vector<AnswersRow> answers;
  uint64_t next_expiry = 0;  // the earliest end of a key; 0 if none has one
  std::vector<KeyRecord> txn_rows = {};
};

// Whether another replica than this one votes, and so has the data.
bool OthersHave(const raft::Configuration& configuration, raft::ReplicaId self);

// Adds the way out, if the error is damage. A node that has forgotten what it promised must not come back under its old
// name.
absl::Status LogDamaged(const absl::Status& why);

// Reads the shard's copy, and checks that its log and its state belong together. If the log is damaged, or lacks what
// the state has, the copy does not know any more what it has promised to others: kDataLoss.
absl::StatusOr<RestoredCopy> Restore(ShardId shard, LogStore& logs, StateStore& states);

// The replicas of the shard, by the last configuration in its log.
raft::Configuration MembersOf(const raft::Restored& log);

// Does the part of Restore's check that needs no log to be read, for all copies.
absl::Status CheckStates(const LogStore& logs, StateStore& states);
// Whether all copies would survive the loss of their states: the log has everything, or other nodes have copies.
absl::StatusOr<bool> CanFetchStates(LogStore& logs);

// Removes the states that belong to no copy, such as those of copies that were replaced. What a crash left of states
// that were being fetched stays, so that the fetch can go on.
// Called once at a start, before any state is written.
absl::Status DropOrphans(const LogStore& logs, StateStore& states);

// Makes the copies with which a cluster begins, on its first node: one of each shard and of the map group, which decide
// alone.
absl::Status FoundCopies(ShardId shards, LogStore& logs);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_RESTORE_H_
