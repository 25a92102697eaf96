// Assigns batches of turns to this node's hosts, which are the workers that are connected here, and the process itself
// for built-in types. A batch needs a place, which is one concurrency slot of a host. It waits in the RunQueue until a
// place is free, and no turn timeout runs while it waits.
//
// While batches wait, a request for places waits in the queue of each other node that hosts their type. That node
// reserves the places that become free, and the waiting batches go back to their owners, which send them there. So a
// batch begins wherever a place is free first. Each move leaves a place idle for a round trip, but needs no
// coordinator. Requests are renewed every 2 s, so that those of a lost node expire.
//
// A suspect is a message whose host has crashed while it had the message. Its start is committed before it runs, so its
// owner first reserves a place with a batch that has no turns. See docs/internals/durable-actors.md.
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

  // Starts, queues or refuses a batch. The same message also asks for an earlier batch's further results (`resume`), or
  // for places on behalf of another node (`request`).
  void Run(pb::TurnBatch&& batch, Reply<pb::TurnResults> reply);
  // Returns to their owner those batches of an actor that have no place yet.
  void Withdraw(const pb::WithdrawBatch& request);
  void AbandonAllOf(uint64_t owner);
  // A handler has begun or ceased to wait in an ask. While it waits, it lends its place to nested asks.
  void OnHandlerAsk(const pb::HandlerAsk& ask);
  // Frees places that were reserved for another node, which has no use for them.
  void Release(const pb::Places& places);
  // With an empty name, returns the batches of all actors.
  std::vector<Batch> BatchesOf(std::string_view actor) const TROUPE_EXCLUDES(mutex_);
  AbandonedRuns& abandoned_runs() { return abandoned_runs_; }

  // Adds a worker or updates it. A worker that stops must call this without a capacity, which removes it.
  void SetWorker(const Address<WorkerHost>& worker, std::optional<size_t> capacity, bool draining);
  // The node is stopping, which must not count as a crash. Ends the batches of suspects, and returns their actors.
  std::vector<std::string> BeginStop();
  bool stopping() const { return stopping_; }

 private:
  // A place that is kept free for a batch that has not arrived yet.
  struct Reservation {
    HostPlace place;
    Instant expires;          // Instant::Never() while a host still has the suspect's reserving batch
    Batch suspect = nullptr;  // the batch that has made the reservation; null if another node has requested it
  };
  // What becomes of a new batch.
  enum class Admission {
    kStarted,
    kQueued,
    kNoHost,
    kMustNotWait,  // no place is free, and the batch's start has been counted
    kQueueFull,
  };

  pb::BatchNeeds NeedsOf(const pb::TurnBatch& batch) const;
  void Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply);
  // Rules out the hosts that still run an abandoned attempt of the first turn. Returns whether those were all that
  // could take the batch.
  bool ExcludeAbandonedRuns(BatchProgress& progress, pb::BatchNeeds& needs) TROUPE_REQUIRES(mutex_);
  // Also clears `needs.bound_to` if that worker cannot take the batch.
  HostProcesses EligibleHosts(const pb::TurnBatch& batch, pb::BatchNeeds& needs) TROUPE_REQUIRES(mutex_);
  Admission AdmissionWithoutPlace(const pb::TurnBatch& batch, const pb::BatchNeeds& needs,
                                  const HostProcesses& hosts) const TROUPE_REQUIRES(mutex_);
  // Ends a reservation. Returns its place if that is at one of `hosts`, and otherwise frees the place.
  HostPlace Claim(uint64_t id, const HostProcesses& hosts) TROUPE_REQUIRES(mutex_);
  void CancelReservation(uint64_t id) TROUPE_REQUIRES(mutex_);
  void ExpireReservations(Instant now) TROUPE_REQUIRES(mutex_);
  // Asks the other nodes for places for the batches that wait here with these needs.
  void RequestPlaces(const pb::BatchNeeds& needs) TROUPE_EXCLUDES(mutex_);
  // Sends waiting batches to the places that `node` has reserved, and removes the places that they use from `places`.
  void MoveBatchesTo(const std::string& node, const pb::BatchNeeds& needs, pb::Places& places) TROUPE_EXCLUDES(mutex_);

  // The next five release the mutex for a while, because a reply or a host may call back into the scheduler.
  Admission StartOrQueue(const Batch& progress, const pb::BatchNeeds& needs, const HostProcesses& hosts, Instant now)
      TROUPE_REQUIRES(mutex_);
  void OnBlocked(const Batch& progress, bool in_workers) TROUPE_REQUIRES(mutex_);
  void Grant(BatchProgress& request, HostPlace place) TROUPE_REQUIRES(mutex_);
  void Deliver(const Batch& progress, HostPlace place) TROUPE_REQUIRES(mutex_);
  // Delivers the batches that have left the queue. It must follow whatever may have freed a place.
  void Dispatch() TROUPE_REQUIRES(mutex_);

  // The host has released the batch, whether or not it has run it.
  void OnEnded(const Batch& progress, HostPlace place);
  void Tick();
  // Has workers cancel the handlers of stopped batches, and withdraws waiting batches whose excluded hosts changed.
  void SweepAbandoned(const std::vector<Batch>& all) TROUPE_EXCLUDES(mutex_);
  void CheckInvariants() const TROUPE_REQUIRES(mutex_);

  Executor& executor_;
  const std::string node_;
  HostDirectory& directory_;
  AbandonedRuns abandoned_runs_;
  std::atomic<bool> stopping_ = false;  // set by BeginStop, and never cleared
  const bool checks_invariants_ = Invariants::enabled();
  mutable Mutex mutex_;
  RunQueue<Batch> queue_ TROUPE_GUARDED_BY(mutex_);
  // Each batch by its actor, from Run until the owner will not ask about it again. A key points into its batch.
  // Requests for places have an empty key.
  std::unordered_multimap<std::string_view, Batch> batches_ TROUPE_GUARDED_BY(mutex_);
  // The workers that `queue_` knows. Only SetWorker changes them.
  std::map<HostProcess, Address<WorkerHost>> workers_ TROUPE_GUARDED_BY(mutex_);
  // By ID, until a batch claims the place, the other node returns it, or it expires. A suspect's reservation has the ID
  // of the batch that has made it.
  std::map<uint64_t, Reservation> reserved_ TROUPE_GUARDED_BY(mutex_);
  // The host of each batch between Deliver and OnEnded. It is kept only if invariants are checked.
  std::multiset<HostProcess> in_use_ TROUPE_GUARDED_BY(mutex_);
  // Batches and reservations draw their IDs from this one counter, since `reserved_` has both kinds.
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool dispatching_ TROUPE_GUARDED_BY(mutex_) = false;  // a call of Dispatch is in its loop, on any thread
  bool ticking_ TROUPE_GUARDED_BY(mutex_) = false;      // a Tick is scheduled or running
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
