// One batch of turns on its host's node. It hands finished turns to the owner while later ones run, and fails a turn
// whose time is up. Neither depends on the handler's thread, which may be blocked.
//
// The owner has one request outstanding. A reply with `unfinished` makes it send the next, so a handler may run for
// much longer than a request lasts, and a batch that nobody asks about any more is abandoned.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_BATCH_PROGRESS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_BATCH_PROGRESS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "durable/actors/hosts/run_queue.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

// What a type's options say about its turns.
struct TurnRules {
  Duration timeout;
  actor::v1::RetryPolicy retry;
  Duration idle_timeout;
};

// Thread-safe.
class BatchProgress {
 public:
  BatchProgress(pb::TurnBatch&& batch, pb::BatchHandle&& handle, Reply<pb::TurnResults> reply, Instant now)
      : batch_(std::move(batch)), handle_(std::move(handle)), created_(now), reply_(std::move(reply)) {}

  // `worker` is 0 for a host in this process.
  void OnPlaced(uint64_t worker) { worker_ = worker; }
  // Has the owner form the batch again, for `place` if that is given. Returns false if it has begun or ended.
  bool Withdraw(std::optional<pb::BatchHandle> place = std::nullopt);

  // Whether the host's instance, which has this owner and state, has run the actor's last turn.
  bool Follows(uint64_t owner, uint64_t state) const;
  // For the host. The first two return false if the batch has ended, and after that all are ignored.
  bool Begin(std::shared_ptr<const TurnRules> rules, Instant now);
  bool Add(pb::TurnResult&& result, Instant now);
  // Call this before the handlers of so many of the first turns can start.
  void SetStartedTurns(int count) { started_turns_.store(count, std::memory_order_relaxed); }
  // Unless the running turn is the one after the last that was added, a late batch fails as a whole.
  void SetTurnKnown(bool known) { turn_known_ = known; }
  // Another host may be able to run the batch. This rules out its worker, or without one the whole node.
  void Refuse(const absl::Status& error, bool undecodable = false);
  void Finish(const pb::TurnResults& last = {});
  // Also requests a stop of the handler.
  void Fail(const absl::Status& error);
  // Fails with an error that does not count as a crash.
  void Abandon(std::string_view cause);

  // For the owner's further requests.
  void Resume(Reply<pb::TurnResults> reply, Instant now);
  // Enforces the time limits, and sends the owner new results or a heartbeat.
  void Tick(Instant now);
  bool OwnerIsBehind();
  bool IsRunning();

  // Its host may change the time, turns, state and rows. Others may read the remaining scalars.
  pb::TurnBatch& batch() { return batch_; }
  bool ended() const { return ended_; }
  // Whether its host must drop the instance. This is set before the handler is asked to stop.
  bool stopped() const { return stopped_; }
  // Whether the owner will not ask again.
  bool closed() const { return closed_; }
  // Whether its place is kept for the actor's next batch. This is final once it has ended.
  bool reserves() const { return reserves_; }
  bool placed() const { return worker_ != kUnplaced; }
  uint64_t worker() const { return placed() ? worker_.load() : 0; }
  const std::stop_source& stop() const { return stop_; }
  uint64_t id() const { return handle_.id(); }

  // For the scheduler, under its mutex: the hosts that had an abandoned run of the first turn when the batch came.
  HostProcesses excluded_hosts;

 private:
  static constexpr uint64_t kUnplaced = UINT64_MAX;

  void Append(pb::TurnResult&& result) TROUPE_REQUIRES(mutex_);
  // These release the mutex for a while.
  void Report() TROUPE_REQUIRES(mutex_);
  void Stop(absl::Status error) TROUPE_REQUIRES(mutex_);

  pb::TurnBatch batch_;
  const bool names_host_ = batch_.has_last_host();
  const pb::BatchHandle handle_;
  const Instant created_;
  std::stop_source stop_;
  std::atomic<uint64_t> worker_ = kUnplaced;
  std::atomic<int> started_turns_ = 0;
  std::atomic<bool> turn_known_ = true;
  std::atomic<bool> reserves_ = batch_.turns().empty() && batch_.crashes() != 0;
  std::atomic<bool> stopped_ = false;
  std::atomic<bool> ended_ = false;
  std::atomic<bool> closed_ = false;

  Mutex mutex_;
  std::shared_ptr<const TurnRules> rules_ TROUPE_GUARDED_BY(mutex_);  // null until it has begun
  Instant turn_began_ TROUPE_GUARDED_BY(mutex_);
  Reply<pb::TurnResults> reply_ TROUPE_GUARDED_BY(mutex_);
  Instant asked_ TROUPE_GUARDED_BY(mutex_) = created_;
  pb::TurnResults results_ TROUPE_GUARDED_BY(mutex_);
  absl::Status error_ TROUPE_GUARDED_BY(mutex_);
  // Its owner then sends the next of a backlog, or knows that a nested ask is not delayed.
  bool reports_begin_ TROUPE_GUARDED_BY(mutex_) = PriorityOf(batch_) != kAskPriority;
};

// The message to a host.
struct HostedBatch {
  std::shared_ptr<BatchProgress> progress;
  std::shared_ptr<void> place;  // releasing it abandons the batch, unless that has ended
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_PROGRESS_H_
