// All batches of turns that the hosts on this node have or are waiting for. No time limit runs while one waits.
//
// While batches wait, a request for places waits in the queue of each other node that hosts their type. So a batch
// begins wherever a place is free first.
//
// Read next: run_queue.h for their order, batch_progress.h for their results.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/hosts/run_queue.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class BatchScheduler;
class HostDirectory;
class TypeHost;
class WorkerHost;

// The message to a host. It holds a place, and abandons the batch if it is destroyed early.
class HostedBatch {
 public:
  HostedBatch(HostedBatch&&) = default;
  HostedBatch& operator=(HostedBatch&&) = delete;
  ~HostedBatch();

  pb::TurnBatch& batch() { return batch_; }
  const std::shared_ptr<BatchProgress>& progress() const { return progress_; }
  // As in BatchProgress. Also moves the batch's time on by its wait.
  bool Begin(std::shared_ptr<const TurnRules> rules, Instant now);
  // As in BatchProgress. Also reserves the place, if that is what the batch is for.
  void Finish(pb::TurnResults last);
  // Whether the host's instance, which has this owner and state, has run the actor's last turn.
  bool Follows(uint64_t owner, uint64_t state) const;

 private:
  friend class BatchScheduler;
  HostedBatch() = default;

  pb::TurnBatch batch_;
  std::shared_ptr<BatchProgress> progress_;
  Address<TypeHost> built_in_;  // empty for a worker's type
  size_t queued_bytes_ = 0;
  HostPlace place_;
  BatchScheduler* scheduler_ = nullptr;  // once it holds a place
};

// Thread-safe. It must outlive the actor system.
class BatchScheduler {
 public:
  BatchScheduler(Executor& executor, std::string node, HostDirectory& directory);

  void Start(Address<TypeHost> built_in, pb::TurnBatch batch, Reply<pb::TurnResults> reply);
  void Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply);
  void Withdraw(const pb::WithdrawBatch& request);
  void AbandonAllOf(uint64_t owner);
  // Returns whether that handler runs here.
  bool OnHandlerAsk(const pb::HandlerAsk& ask);

  void Reserve(pb::PlaceRequest request, Reply<pb::Places> reply);
  void Release(const pb::Places& places);

  // A worker must end by setting no capacity.
  void SetWorker(const Address<WorkerHost>& worker, std::optional<size_t> capacity, bool draining);
  // The node is stopping, which must not count as a crash. Ends the batches of suspects, and gives their actors.
  std::vector<std::string> BeginStop();
  bool stopping() const { return stopping_; }

 private:
  friend class HostedBatch;
  struct RemoteRequest {
    pb::PlaceRequest request;
    Reply<pb::Places> reply;
  };
  using Queue = RunQueue<std::variant<HostedBatch, RemoteRequest>>;
  using Batches = std::vector<std::shared_ptr<BatchProgress>>;

  pb::BatchNeeds NeedsOf(const HostedBatch& hosted) const;
  // With an empty name, those of all actors.
  Batches BatchesOf(std::string_view actor) const TROUPE_EXCLUDES(mutex_);
  uint64_t Hold(HostPlace place) TROUPE_REQUIRES(mutex_);
  // Ends a reservation. Gives its place if that is at one of `hosts`.
  HostPlace Claim(uint64_t id, const HostProcesses& hosts) TROUPE_REQUIRES(mutex_);
  void Dequeue(const HostedBatch& hosted) TROUPE_REQUIRES(mutex_);
  void RequestPlaces(const pb::BatchNeeds& needs) TROUPE_EXCLUDES(mutex_);
  // Gives another node's places to the lane's first batches, and leaves the unused ones in `places`.
  void MoveBatches(const std::string& lane, const std::string& node, pb::Places& places) TROUPE_EXCLUDES(mutex_);
  // These release the mutex for a while.
  void Deliver(HostedBatch hosted, HostPlace place) TROUPE_REQUIRES(mutex_);
  void Deliver(RemoteRequest remote, HostPlace place) TROUPE_REQUIRES(mutex_);
  void Dispatch() TROUPE_REQUIRES(mutex_);
  void OnEnded(const HostedBatch& hosted);
  void Tick();

  Executor& executor_;
  const std::string node_;
  HostDirectory& directory_;
  std::atomic<bool> stopping_ = false;
  mutable Mutex mutex_;
  Queue queue_ TROUPE_GUARDED_BY(mutex_);
  std::unordered_multimap<std::string_view, std::shared_ptr<BatchProgress>> batches_ TROUPE_GUARDED_BY(mutex_);
  std::map<HostProcess, Address<WorkerHost>> workers_ TROUPE_GUARDED_BY(mutex_);
  std::map<uint64_t, std::pair<HostPlace, Instant>> reserved_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::pair<std::string, std::string>> requests_ TROUPE_GUARDED_BY(mutex_);  // in flight: lane and node
  std::array<size_t, 2> queued_bytes_ TROUPE_GUARDED_BY(mutex_) = {};                 // by TurnBatch.awaited
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool dispatching_ TROUPE_GUARDED_BY(mutex_) = false;
  bool ticking_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
