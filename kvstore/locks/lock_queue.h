// Reads the queue of a lock.
#ifndef TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_
#define TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/store/task_runner.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class Router;

// Whether a key that is attached to `lease` is a place in the queue. Users may write other keys under its prefix.
bool IsLockEntry(std::string_view name, std::string_view key, uint64_t lease);

// Joins that race can exceed kMaxLockQueue, and so can keys that are written directly. Later entries are left out.
inline constexpr size_t kMaxEntriesRead = 4 * kMaxLockQueue;

struct LockQueue {
  // In the order of their tokens. The first held the lock at some moment during the read.
  std::vector<kv::v1::LockEntry> entries;
  // The read has seen the shard's writes up to this one.
  uint64_t revision = 0;
};

// Runs one read of a lock at a time. The callers who arrive meanwhile share the next, so a crowd costs few scans.
// Thread-safe.
class QueueReader {
 public:
  using Result = std::shared_ptr<const LockQueue>;

  enum class Mode { kLinearizable, kAfterOwnWrite };  // see AfterOwnWrite in ../leases/shard_scan.h

  QueueReader(ActorSystem& system, Router& router, size_t max_locks, Mode mode)
      : router_(router), mode_(mode), runner_(system, max_locks) {}

  // It usually also sees a write that this node has just sent (ScanShard::after_proposals).
  Future<Result> Read(const std::string& name, Instant deadline);

 private:
  using Callers = std::vector<Reply<Result>>;

  void ReadNext(const std::string& name);

  Router& router_;
  const Mode mode_;
  const TaskRunner runner_;
  Mutex mutex_;
  // A lock has an entry while it is being read.
  std::map<std::string, Callers> waiting_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LOCKS_LOCK_QUEUE_H_
