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
#include <string>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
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
  BatchProgress(const pb::TurnBatch& batch, pb::BatchHandle handle, Reply<pb::TurnResults> reply, Instant now);

  // `worker` is 0 for a host in this process.
  void OnPlaced(uint64_t worker) { worker_ = worker; }
  // Has the owner form the batch again, for `place` if that is given. Returns false if it has begun or ended.
  bool Withdraw(std::optional<pb::BatchHandle> place = std::nullopt);

  // For the host. The first two return false if the batch has ended, and after that all are ignored.
  bool Begin(std::shared_ptr<const TurnRules> rules, Instant now);
  bool Add(pb::TurnResult result, Instant now);
  // Unless the running turn is the one after the last that was added, a late batch fails as a whole.
  void SetTurnKnown(bool known);
  // Another host may be able to run the batch. This rules out its worker, or without one the whole node.
  void Refuse(const absl::Status& error, bool undecodable = false);
  void Finish(pb::TurnResults last = {});
  // Also requests a stop of the handler.
  void Fail(const absl::Status& error);
  // Fails with an error that does not count as a crash.
  void Abandon(const std::string& cause);

  // For the owner's further requests.
  void Resume(Reply<pb::TurnResults> reply, Instant now);
  // Until the batch begins, the owner gets a reply after `heartbeat`, with which it can withdraw it.
  void Tick(Instant now, Duration heartbeat);

  bool ended() const;
  // Whether the owner will not ask again.
  bool closed() const;
  bool placed() const { return worker_ != kUnplaced; }
  uint64_t worker() const { return placed() ? worker_.load() : 0; }
  bool suspect() const { return suspect_; }
  const std::stop_source& stop() const { return stop_; }
  const std::string& actor() const { return actor_; }
  const pb::BatchHandle& handle() const { return handle_; }
  uint64_t owner() const { return owner_; }
  Instant created() const { return created_; }

 private:
  static constexpr uint64_t kUnplaced = UINT64_MAX;
  // What is left to do once the mutex is released.
  struct Notice {
    Reply<pb::TurnResults> reply;
    absl::StatusOr<pb::TurnResults> results = absl::CancelledError();
    bool stop = false;
  };

  // Runs `change` under the mutex, and then replies if the batch has ended or `change` returns true.
  template <typename Change>
  void Update(Change change);
  Notice TakeNotice(bool reply_now) TROUPE_REQUIRES(mutex_);
  void Append(pb::TurnResult result) TROUPE_REQUIRES(mutex_);
  void Stop(absl::Status error) TROUPE_REQUIRES(mutex_);
  absl::Status AbandonedError(const std::string& cause) const TROUPE_REQUIRES(mutex_);
  void TimeOut() TROUPE_REQUIRES(mutex_);

  const std::string actor_;
  const uint64_t owner_;
  const bool durable_;
  const bool resumable_;
  const bool movable_;
  const bool suspect_;
  const bool names_host_;
  const Duration max_wait_;
  const pb::BatchHandle handle_;
  const Instant created_;
  std::stop_source stop_;
  std::atomic<uint64_t> worker_ = kUnplaced;

  mutable Mutex mutex_;
  std::shared_ptr<const TurnRules> rules_ TROUPE_GUARDED_BY(mutex_);  // null until it has begun
  Instant turn_began_ TROUPE_GUARDED_BY(mutex_);
  Reply<pb::TurnResults> reply_ TROUPE_GUARDED_BY(mutex_);
  Instant asked_ TROUPE_GUARDED_BY(mutex_);
  pb::TurnResults results_ TROUPE_GUARDED_BY(mutex_);
  std::optional<absl::Status> end_ TROUPE_GUARDED_BY(mutex_);
  // Once it has begun, its owner may send the next of a backlog.
  bool reports_begin_ TROUPE_GUARDED_BY(mutex_);
  bool turn_known_ TROUPE_GUARDED_BY(mutex_) = true;
  bool stopped_ TROUPE_GUARDED_BY(mutex_) = false;
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_BATCH_PROGRESS_H_
