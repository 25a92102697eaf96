// Limits on the memory that the store's queues and requests may hold. The defaults are for a node with plenty of
// memory.
#ifndef TROUPE_KVSTORE_STORE_STORE_BUDGET_H_
#define TROUPE_KVSTORE_STORE_STORE_BUDGET_H_

#include <cstddef>

#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

struct StoreBudget {
  // While more than this waits for the log's disk, or in frames for the replicas, entries from other nodes are dropped.
  // Raft sends them again.
  size_t queued_log_bytes = 64 << 20;
  size_t raft_inbox_bytes = 64 << 20;
  // For each shard: a leader proposes nothing while this much is uncommitted, and no replica accepts entries while this
  // much is committed and not applied. One larger entry still passes.
  size_t uncommitted_bytes = 16 << 20;
  size_t unapplied_bytes = 8 << 20;
  // An incoming snapshot is written in parts of this size.
  size_t snapshot_import_bytes = 8 << 20;
  // What all incoming snapshots have in flight, and likewise all outgoing ones. It is half of a lane's queue.
  size_t snapshot_window_bytes = 16 << 20;
  // How many run at once (service/router.h).
  size_t listings = 16;
  size_t scans = 32;
  // Virtual actors: half for their instances, and half for the heads that their owners cache.
  size_t active_actor_bytes = 1 << 30;
  // For each kind of read in progress (service/read_memory.h, and ReplicaHost::loads).
  size_t read_bytes = 512 << 20;
  // The largest reply of etcd's API. Its other budgets follow from this (kvstore/etcd).
  size_t etcd_reply_bytes = 256 << 20;
  // The queued writes of all shards, unless their minimums add up to more. Their other limits follow from this.
  size_t shard_queue_bytes = LimitScale::kFullBudget;
};

struct SessionLimits {
  // What all sessions of a node may have in flight together.
  size_t calls = kMaxCallsOfSessions;
  size_t bytes = kMaxBytesOfSessions;
  // The responses to reads that one session prepares ahead of what its client has received.
  size_t read_ahead_bytes = 4 << 20;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_STORE_BUDGET_H_
