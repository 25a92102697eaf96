// The messages whose handlers are still running in this node's hosts, although their turns were given up.
//
// A handler need not heed its cancellation. If each attempt started another, one hung message would take all places. So
// the next attempt goes to another worker. If there is none, it waits here, without a place. Its time limit runs, so
// the message becomes a dead letter in the end. If an earlier run ends in time, the owner forms the batch again, which
// costs no attempt.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_RUNS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_RUNS_H_

#include <atomic>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "actor/base/mutex.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/hosts/run_queue.h"

namespace troupe::durable {

// Thread-safe.
class AbandonedRuns {
 public:
  // Its host releases it when the handler has returned.
  using Run = std::shared_ptr<void>;

  Run Add(HostProcess host, const std::string& message_id);
  // The hosts that must not start this turn of the batch. Only a durable actor's turns are ever repeated.
  HostProcesses HostsOf(const pb::TurnBatch& batch, int turn = 0) const;
  bool Blocks(HostProcess host, const pb::TurnBatch& batch, int turn = 0) const;
  // Ends the batch once a run of its first turn has ended.
  void Await(const std::shared_ptr<BatchProgress>& progress);

 private:
  struct Message {
    HostProcesses hosts;
    std::vector<std::shared_ptr<BatchProgress>> waiting;
  };

  void Remove(HostProcess host, const std::string& message_id);

  std::atomic<bool> empty_ = true;
  mutable Mutex mutex_;
  std::unordered_map<std::string, Message> messages_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_RUNS_H_
