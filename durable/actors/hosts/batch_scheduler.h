// All batches of turns that the hosts on this node have or are waiting for. No time limit runs while one waits.
//
// Read next: host_queue.h for their order, batch_progress.h for their results.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/hosts/host_queue.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class BatchScheduler;

// The ID of a worker's actor, or one of these.
using HostProcess = uint64_t;
inline constexpr HostProcess kThisProcess = UINT64_MAX;
// Topics and state pools run no user's code, so they do not make way for a suspect.
inline constexpr HostProcess kReservedTypes = UINT64_MAX - 1;

// The message to a host. It holds a place in the host's capacity, and abandons the batch if it is destroyed early.
class HostedBatch {
 public:
  HostedBatch(HostedBatch&&) = default;
  HostedBatch& operator=(HostedBatch&&) = delete;
  ~HostedBatch();

  pb::TurnBatch& batch() { return batch_; }
  const std::shared_ptr<BatchProgress>& progress() const { return progress_; }

  // As in BatchProgress. Also moves the batch's time on by its wait.
  bool Begin(std::shared_ptr<const TurnRules> rules, Instant now);
  // For a reason that holds for all hosts on this node which meet the batch's needs no better.
  void Refuse(const absl::Status& error) { progress_->Refuse(error, ruled_out_); }

 private:
  friend class BatchScheduler;
  HostedBatch() = default;

  pb::TurnBatch batch_;
  std::shared_ptr<BatchProgress> progress_;
  uint64_t ruled_out_ = 0;
  HostProcess process_ = 0;
  Isolation isolation_ = Isolation::kNone;
  BatchScheduler* scheduler_ = nullptr;  // once it holds a place
};

// Thread-safe. It must outlive the actor system.
class BatchScheduler {
 public:
  struct Host {
    HostProcess process = kThisProcess;
    // What its refusal rules out: this worker, or with 0 the whole node.
    uint64_t worker = 0;
    absl::AnyInvocable<void(HostedBatch)> deliver;
  };

  BatchScheduler(Executor& executor, std::string node) : executor_(executor), node_(std::move(node)) {}

  void Start(Host host, pb::TurnBatch batch, Reply<pb::TurnResults> reply);
  void Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply);
  // A worker must end by setting none.
  void SetCapacity(HostProcess worker, std::optional<size_t> capacity);
  // Lets the owners of durable actors that wait for the worker look for another.
  void RefuseWaiting(HostProcess worker, const absl::Status& error);
  void AbandonAllOf(uint64_t owner);

 private:
  friend class HostedBatch;

  struct Waiting {
    HostedBatch batch;
    absl::AnyInvocable<void(HostedBatch)> deliver;
    size_t bytes = 0;
  };
  struct Process {
    HostQueue<Waiting> queue;
    size_t waiting_bytes = 0;
    bool dispatching = false;
  };

  void OnEnded(const HostedBatch& batch);
  void Dispatch(HostProcess id);
  void Tick();
  void ScheduleTick();

  Executor& executor_;
  const std::string node_;
  Mutex mutex_;
  std::map<uint64_t, std::shared_ptr<BatchProgress>> batches_ TROUPE_GUARDED_BY(mutex_);
  std::map<HostProcess, Process> processes_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool ticking_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_SCHEDULER_H_
