// CellHost: the things that all actors of one system share, namely ids, names, counts, and the log of their failures.
// It is all that a cell knows of its system.
#ifndef TROUPE_ACTOR_CELL_CELL_HOST_H_
#define TROUPE_ACTOR_CELL_CELL_HOST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <typeinfo>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/base/callback_guard.h"
#include "actor/base/log_limit.h"
#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "actor/cell/cell_table.h"
#include "actor/cell/message_trace.h"
#include "actor/cell/name_table.h"
#include "actor/cell/supervision.h"
#include "actor/executor/executor.h"
#include "actor/message/cell.h"
#include "actor/message/dead_letter.h"
#include "actor/metrics/actor_kind.h"
#include "actor/metrics/actor_metrics.h"

namespace troupe {

class ActorSystem;

struct ActorFailure {
  std::string actor;
  std::string consequence;  // "restarts", "failed and terminates" or "failed and resumes"
  absl::Status reason;
};

//   Threads:  any thread may call anything.
//   Lifetime: outlives the turns of its actors; cells that are held for longer do not use it any more.
class CellHost {
 public:
  // `system` is only handed on, to the contexts of the actors.
  CellHost(ActorSystem& system, Executor& executor);
  CellHost(const CellHost&) = delete;
  ~CellHost();

  // Whether a host lives at this address. Takes a lock that the whole process shares.
  static bool Exists(const CellHost* host);

  ActorSystem& system() { return system_; }
  Executor& executor() { return executor_; }
  // The table is shared with registrations, which may outlive the host.
  const std::shared_ptr<NameTable>& names() const { return names_; }
  // An id that no other actor and no other watcher has.
  ActorId NewId() { return ActorId{next_id_.fetch_add(1, std::memory_order_relaxed)}; }

  // Asks the executor for the threads of a new actor, and notes them in `dispatch`.
  absl::Status FindPlace(Dispatch& dispatch);
  // Begins the life of a new cell. If the cell is top-level and the host is stopping, or if `placed` says that there is
  // no thread for the cell's turns, that life ends at once.
  void Begin(const std::shared_ptr<LocalCell>& cell, LocalCell* parent, absl::Status placed);
  // Takes the cell out of the table, in the cell's last turn.
  void Forget(LocalCell& cell);
  // Returns null if there is no actor with this id, or if it has terminated.
  std::shared_ptr<LocalCell> Find(ActorId id) const { return cells_.Find(id); }
  // All cells, ascending by id.
  std::vector<std::shared_ptr<LocalCell>> AllCells() const;
  size_t alive() const { return cells_.size(); }

  // From here on no top-level actor can begin, and dead letters are not logged.
  void BeginStopping() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  // Waits until no actor is left. Returns false if there still is one after `timeout`. To be called after
  // BeginStopping.
  bool AwaitEmpty(Duration timeout);
  // Calls back once no actor is left: in the last turn of the last actor, or at once if there is none now. To be called
  // after BeginStopping.
  void OnEmpty(absl::AnyInvocable<void()> callback);
  // Ends all actors without calling their hooks, when no turn runs any more. Returns the number of messages that were
  // lost.
  uint64_t AbandonAll();

  // Returns whether this line may be logged. `end_interval` is called when the interval is over, and returns a line
  // that sums up the lines that were not logged, or an empty string.
  bool MayLog(LogLimit::Line line, std::function<std::string()> end_interval);
  // Returns whether one more line about the failure of an actor may be logged.
  bool MayLogFailure();
  // Logs what follows from an actor's failure, such as "restarts", and calls the hook for failures.
  void TellOfFailure(const Cell& actor, const char* consequence, const absl::Status& reason);
  // May be called only before the first message comes.
  void OnActorFailure(std::function<void(const ActorFailure&)> hook) { on_failure_ = std::move(hook); }
  void CountRestart() { restarts_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t restarts() const { return restarts_.load(std::memory_order_relaxed); }
  Duration RestartDelay(const RestartBackoff& backoff, int failures_in_a_row);

  // May be called only before the first message comes.
  void OnDeadLetter(std::function<void(const DeadLetter&)> hook) { on_dead_letter_ = std::move(hook); }
  void CountDeadLetter(DeadLetterReason reason, const Cell& recipient, const Envelope& envelope);
  // Counts a dead letter for an actor of another node.
  void CountFarDeadLetter(DeadLetterReason reason, const Cell& recipient, const Envelope& envelope);
  uint64_t dead_letters() const { return dead_letters_.total(); }
  internal::ActorKind& KindOf(size_t type_slot, const std::type_info& type) { return kinds_.Of(type_slot, type); }
  SystemMetrics Metrics() const;

  // May be called only before the first actor is spawned.
  void OnMessage(std::function<void(const MessageTrace&)> observer) { on_message_ = std::move(observer); }
  bool traces() const { return on_message_ != nullptr; }
  void Trace(const MessageTrace& trace);

 private:
  ActorSystem& system_;
  Executor& executor_;
  std::atomic<uint64_t> next_id_{1};
  // Set before any thread goes through cells_, so that a cell that is inserted too late for that thread sees it.
  std::atomic<bool> stopping_{false};
  CellTable cells_;
  const std::shared_ptr<NameTable> names_ = std::make_shared<NameTable>();

  std::function<void(const ActorFailure&)> on_failure_;
  internal::CallbackGuard failure_guard_{"the hook for failures"};
  std::function<void(const DeadLetter&)> on_dead_letter_;
  internal::CallbackGuard dead_letter_guard_{"the hook for dead letters"};
  std::function<void(const MessageTrace&)> on_message_;
  internal::CallbackGuard message_guard_{"the observer of messages"};
  internal::DeadLetterCounts dead_letters_;
  LogLimit failure_log_{60};
  std::atomic<uint64_t> restarts_{0};
  mutable internal::ActorKinds kinds_;
  internal::ActorKind far_{"actors of other nodes"};

  Mutex mutex_;
  CondVar emptied_;
  Random random_ TROUPE_GUARDED_BY(mutex_);
  std::vector<absl::AnyInvocable<void()>> on_empty_ TROUPE_GUARDED_BY(mutex_);

  internal::CallbackGuard empty_guard_{"a callback for the end of all actors"};
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_CELL_HOST_H_
