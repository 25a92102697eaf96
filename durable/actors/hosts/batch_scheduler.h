// All batches of turns that the hosts on this node have or are waiting for. No time limit runs while one waits.
//
// While batches wait, a request for places waits in the queue of each other node that hosts their type. So a batch
// begins wherever a place is free first.
//
// That costs an idle round trip for each move, and needs no coordinator. Requests are renewed every 2 s, so that those
// of a lost node expire.
//
// Read next: run_queue.h for their order, batch_progress.h for their results.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "durable/actors/hosts/abandoned_runs.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/hosts/run_queue.h"
#include "support/invariants.h"

namespace troupe::durable {

class HostDirectory;
class WorkerHost;

// Thread-safe. It must outlive the actor system.
class BatchScheduler {
 public:
  using Batch = std::shared_ptr<BatchProgress>;

  BatchScheduler(Executor& executor, std::string node, HostDirectory& directory);

  // Also for resumptions and requests for places.
  void Run(pb::TurnBatch&& batch, Reply<pb::TurnResults> reply);
  void Withdraw(const pb::WithdrawBatch& request);
  void AbandonAllOf(uint64_t owner);
  void OnHandlerAsk(const pb::HandlerAsk& ask);
  void Release(const pb::Places& places);
  // With an empty name, those of all actors.
  std::vector<Batch> BatchesOf(std::string_view actor) const TROUPE_EXCLUDES(mutex_);
  AbandonedRuns& abandoned_runs() { return abandoned_runs_; }

  // A worker must end by setting no capacity.
  void SetWorker(const Address<WorkerHost>& worker, std::optional<size_t> capacity, bool draining);
  // The node is stopping, which must not count as a crash. Ends the batches of suspects, and gives their actors.
  std::vector<std::string> BeginStop();
  bool stopping() const { return stopping_; }

 private:
  struct Reservation {
    HostPlace place;
    Instant expires;
    Batch suspect = nullptr;  // the batch that has made it, unless another node has
  };

  pb::BatchNeeds NeedsOf(const pb::TurnBatch& batch) const;
  void Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply);
  // Ends a reservation. Gives its place if that is at one of `hosts`.
  HostPlace Claim(uint64_t id, const HostProcesses& hosts) TROUPE_REQUIRES(mutex_);
  void RequestPlaces(const pb::BatchNeeds& needs) TROUPE_EXCLUDES(mutex_);
  // These release the mutex for a while.
  void OnBlocked(const Batch& progress, bool in_workers) TROUPE_REQUIRES(mutex_);
  void Grant(BatchProgress& request, HostPlace place) TROUPE_REQUIRES(mutex_);
  void Deliver(const Batch& progress, HostPlace place) TROUPE_REQUIRES(mutex_);
  void Dispatch() TROUPE_REQUIRES(mutex_);
  void OnEnded(const Batch& progress, HostPlace place);
  void Tick();
  // Has workers cancel the handlers of stopped batches, and withdraws waiting batches whose excluded hosts changed.
  void SweepAbandoned(const std::vector<Batch>& all) TROUPE_EXCLUDES(mutex_);
  void CheckInvariants() const TROUPE_REQUIRES(mutex_);

  Executor& executor_;
  const std::string node_;
  HostDirectory& directory_;
  AbandonedRuns abandoned_runs_;
  std::atomic<bool> stopping_ = false;
  const bool checks_invariants_ = Invariants::enabled();
  mutable Mutex mutex_;
  RunQueue<Batch> queue_ TROUPE_GUARDED_BY(mutex_);
  std::unordered_multimap<std::string_view, Batch> batches_ TROUPE_GUARDED_BY(mutex_);
  std::map<HostProcess, Address<WorkerHost>> workers_ TROUPE_GUARDED_BY(mutex_);
  std::map<uint64_t, Reservation> reserved_ TROUPE_GUARDED_BY(mutex_);
  std::multiset<HostProcess> in_use_ TROUPE_GUARDED_BY(mutex_);  // kept only for CheckInvariants
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool dispatching_ TROUPE_GUARDED_BY(mutex_) = false;
  bool ticking_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
