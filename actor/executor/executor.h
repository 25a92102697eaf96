// The front door of actor/executor: what actors run on. An Executor has threads for turns, a clock, timers, and further
// threads for work that blocks. There are two implementations, and actors cannot tell which one runs them:
// ThreadExecutor, and DeterministicExecutor with one thread, a seeded order and a virtual clock.
//
// The path of one turn: a message arrives for an idle actor, and the sender's thread calls Schedule with the actor as a
// Runnable. The Runnable waits in a ready queue until a worker takes it and calls RunTurn, which handles up to
// messages_per_turn messages. If more are left, the actor schedules itself again.
//
// Read next: thread_executor.h (production), workers.h (how a worker finds its next actor), deterministic_executor.h
// (simulation), dispatch.h (actors with threads of their own), end_of_turn.h (one write for many actors),
// stall_detector.h (handlers that take too long).
#ifndef TROUPE_ACTOR_EXECUTOR_EXECUTOR_H_
#define TROUPE_ACTOR_EXECUTOR_EXECUTOR_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "actor/executor/dispatch.h"
#include "actor/executor/end_of_turn.h"
#include "actor/timers/deadline.h"

namespace troupe {
namespace internal {
struct StalledTurn;
}  // namespace internal

// Something that takes turns, namely an actor.
class Runnable {
 public:
  virtual ~Runnable() = default;

  // Handles up to max_messages messages, then gives the thread back. The executor never runs two turns of one Runnable
  // at once.
  virtual void RunTurn(int max_messages) = 0;

  // Identifies the Runnable in the deterministic executor's trace.
  virtual uint64_t trace_id() const = 0;

  // The lock of the worker that holds this Runnable, which has it in its queue or gives it a turn; null if there is
  // none (owner_lock.h). Only this worker's own thread can rely on the answer, and only while it has locked that lock.
  const void* holder() const { return holder_.load(std::memory_order_relaxed); }
  void SetHolder(const void* holder) { holder_.store(holder, std::memory_order_relaxed); }

 private:
  std::atomic<const void*> holder_{nullptr};
};

//   Threads:  any thread may call any function, unless the function says otherwise.
//   Ordering: Runnables take turns in the order in which they were scheduled, or in a seeded order. Blocking work
//             starts in the order in which it was handed over, but several pieces run at once; under the deterministic
//             executor they end in a seeded order.
//   Limits:   Schedule is never refused, since a Runnable waits in the queue at most once. RunBlocking may be refused.
//   Lifetime: once Stop has returned, the executor runs nothing any more, and what was queued has been dropped.
class Executor {
 public:
  virtual ~Executor() = default;

  virtual Instant Now() const = 0;
  // The time of day, which may jump; for calendars only. By default it is Now, counted from the beginning of 1970, so
  // that it is virtual wherever Now is.
  virtual absl::Time WallTime() const { return absl::FromUnixNanos(Now().nanos()); }
  // Up to kCoarseNanos behind Now and never ahead of it, but cheap enough to read for each message.
  static constexpr int64_t kCoarseNanos = 10'000'000;
  virtual Instant CoarseNow() const { return Now(); }

  // The seed of a system's random numbers: a different one each time, unless the executor repeats its runs.
  virtual uint64_t Seed() = 0;

  // Gives the Runnable a turn soon. It must not be scheduled again before that turn has begun, and must stay alive
  // until the turn has ended or the executor has stopped.
  virtual void Schedule(Runnable& runnable) = 0;

  // May be called in a turn on this executor: the hook will be called once when the worker's batch ends
  // (end_of_turn.h).
  virtual void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) = 0;

  // The executor for the turns of one actor that asks for a place of its own, valid until it is retired. dispatch.h
  // names the errors. An executor without threads returns itself.
  virtual absl::StatusOr<Executor*> Place(const Dispatch& dispatch) {
    (void)dispatch;
    return this;
  }
  // Tells an executor from Place that its Runnable will not be scheduled any more.
  virtual void Retire() {}

  // Runs work that may block (disk, fsync) where it holds up no actor. Returns false, and destroys the work unrun, if
  // too much waits already or the executor has stopped. An exception that the work throws is logged.
  [[nodiscard]] virtual bool RunBlocking(absl::AnyInvocable<void()> work) = 0;
  // The same for bulk work that should yield to all other. It may have threads of its own, with a lower priority.
  [[nodiscard]] virtual bool RunInBackground(absl::AnyInvocable<void()> work) { return RunBlocking(std::move(work)); }

  // Calls back once, at `when` or soon after, on a thread that all timers share: the callback must be short and must
  // not block. An exception is logged. A timer for Never is allowed and never fires.
  virtual TimerId RunAt(Instant when, absl::AnyInvocable<void()> callback) = 0;

  // The callback will not start after this call, but may still be running. Returns false if the callback has started,
  // was cancelled before, or never existed.
  virtual bool CancelTimer(TimerId id) = 0;

  // The time at which a wait of `timeout` ends: never early, and late by at most a hundredth of the timeout.
  virtual Instant DeadlineIn(Duration timeout) const { return Now() + timeout; }
  // Expires `deadline` with kDeadlineExceeded at `when` or up to a few milliseconds later, never early; or with
  // ExecutorEnded when the executor stops, at once if it already has. The deadline must not be armed already, and must
  // be armed for the first time before it is shared.
  virtual void Arm(Deadline& deadline, Instant when) = 0;
  // Takes back a deadline that was reached in another way, or that is about to be destroyed.
  virtual void Disarm(Deadline& deadline) = 0;

  // Calls back, on the timers' thread, about turns that hold a worker for too long. May be called once at most, before
  // anything is scheduled. An executor whose turns take no time never calls back.
  virtual void OnStall(std::function<void(const internal::StalledTurn&)>) {}

  // Lets every thread finish what it is doing, ends all threads, and drops the rest. May be called twice, but not from
  // a turn, a timer or blocking work.
  virtual void Stop() = 0;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_EXECUTOR_H_
