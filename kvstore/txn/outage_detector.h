// Keeps one shard's outage from locking keys in the others. A Lock may wait for long in a healthy queue, so its silence
// proves nothing. While attempts wait, their leaders are probed instead, and an attempt yields if one does not answer.
#ifndef TROUPE_KVSTORE_TXN_OUTAGE_DETECTOR_H_
#define TROUPE_KVSTORE_TXN_OUTAGE_DETECTOR_H_

#include <optional>
#include <set>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/store/task_runner.h"
#include "kvstore/txn/attempt_table.h"

namespace troupe::txn {

// Thread-safe.
class OutageDetector {
 public:
  OutageDetector(ActorSystem& system, Router& router, AttemptTable& attempts)
      : router_(router), attempts_(attempts), runner_(system, /*capacity=*/4) {}

  // Must be called after each AttemptTable::Begin.
  void Watch();
  // A shard of these that has not answered its last probe.
  std::optional<ShardId> FindSilent(const std::vector<ShardSteps>& parts) const;
  // Waits until the shard's leader answers.
  Task<absl::Status> AwaitLeader(ShardId shard, Instant deadline);

 private:
  Task<absl::Status> ProbeWhileAttemptsRun();
  bool StopIfIdle();
  // Returns whether the shard is silent.
  bool Record(ShardId shard, const absl::Status& probe);

  Router& router_;
  AttemptTable& attempts_;
  const TaskRunner runner_;
  mutable Mutex mutex_;
  bool probing_ TROUPE_GUARDED_BY(mutex_) = false;
  std::set<ShardId> silent_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_OUTAGE_DETECTOR_H_
