// Truncates a replica's log, and keeps its share of the node's count of applied log bytes (ReplicaHost::uncut_bytes).
#ifndef TROUPE_KVSTORE_REPLICA_LOG_TRUNCATOR_H_
#define TROUPE_KVSTORE_REPLICA_LOG_TRUNCATOR_H_

#include <cstddef>
#include <vector>

#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/policies.h"

namespace troupe::replica {

class LogTruncator {
 public:
  LogTruncator(ShardId shard, const ReplicaHost& host) : shard_(shard), host_(host) {}
  LogTruncator(const LogTruncator&) = delete;
  LogTruncator& operator=(const LogTruncator&) = delete;
  ~LogTruncator() { Reset(); }

  void OnRestored(const raft::Restored& log);
  void OnApplied(size_t bytes);
  // The whole log is gone.
  void Reset() { Release(bytes_); }
  // Drops entries up to `flushed`, the index that the state store has on disk, except those that followers need.
  void Truncate(raft::Raft& raft, raft::LogIndex flushed, const std::vector<FollowerPosition>& followers);
  // Followers are served from memory, so the disk needs no entry up to `flushed`.
  void TruncateOnDisk(const raft::Log& log, raft::LogIndex flushed);

 private:
  void Release(size_t bytes);
  raft::LogIndex LastOverBudget(const raft::Log& log) const;

  const ShardId shard_;
  const ReplicaHost& host_;
  size_t bytes_ = 0;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LOG_TRUNCATOR_H_
