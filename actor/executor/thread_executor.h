// The executor of production: worker threads for turns, a few threads for work that blocks, one thread for timers. An
// idle executor uses no CPU: all threads sleep until there is something to do or a timer is due. workers.h says how
// actors get their turns.
#ifndef TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_H_
#define TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_H_

#include <cstddef>
#include <deque>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "actor/base/callback_guard.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "actor/executor/placed_executor.h"
#include "actor/executor/stall_detector.h"
#include "actor/executor/workers.h"
#include "actor/timers/timer_service.h"

namespace troupe {

struct ThreadExecutorOptions {
  // The number of shared workers; 0 means one for each processor that the process may use (processors.h).
  int workers = 0;
  // The number of blocking threads. Their work waits for the disk and not for a core; a few suffice, since writes are
  // gathered before they come here.
  int blocking_threads = 4;
  // What is added to the niceness (nice(1)) of the blocking threads, so that workers get a busy core before them.
  int blocking_nice = 10;
  // The number of pieces of blocking work that may wait for a thread.
  size_t blocking_queue_limit = 4096;
  // The number of messages that an actor handles before its worker turns to the next actor.
  int messages_per_turn = 64;
  // A handler that holds a worker for longer than this is reported (stall_detector.h). Infinite: no handler is.
  Duration stall_limit = absl::Milliseconds(100);
  // Sets of workers beside the shared ones, for actors that ask for them by name (dispatch.h).
  struct Dispatcher {
    std::string name;
    int workers = 1;
    int messages_per_turn = 64;
  };
  std::vector<Dispatcher> dispatchers = {};
  // The names of Dispatcher and `dispatchers` in release 0.1. The executor starts the entries of both lists.
  using Pool = Dispatcher;
  std::vector<Pool> pools = {};
  // The number of actors that may have a thread of their own at the same time.
  int pinned_limit = 64;
};

class ThreadExecutor final : public Executor {
 public:
  explicit ThreadExecutor(ThreadExecutorOptions options);
  ~ThreadExecutor() override;

  Instant Now() const override;
  Instant CoarseNow() const override;
  absl::Time WallTime() const override { return absl::Now(); }
  uint64_t Seed() override;
  void Schedule(Runnable& runnable) override { workers_.Schedule(runnable); }
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) override { workers_.AtEndOfTurn(std::move(hook)); }
  absl::StatusOr<Executor*> Place(const Dispatch& dispatch) override;
  [[nodiscard]] bool RunBlocking(absl::AnyInvocable<void()> work) override;
  TimerId RunAt(Instant when, absl::AnyInvocable<void()> callback) override {
    return timers_.RunAt(when, std::move(callback));
  }
  bool CancelTimer(TimerId id) override { return timers_.Cancel(id); }
  Instant DeadlineIn(Duration timeout) const override;
  void Arm(Deadline& deadline, Instant when) override;
  void Disarm(Deadline& deadline) override { TimerService::Disarm(deadline); }
  void OnStall(std::function<void(const internal::StalledTurn&)> callback) override;
  void Stop() override;

  // The shared workers.
  const Workers& workers() const { return workers_; }

 private:
  // A queue at which threads wait. Once closed, it hands out nothing more.
  template <typename T>
  class Queue {
   public:
    // Returns false if the queue is full or closed.
    bool Push(T item, size_t limit);
    // Waits for an item. Returns false once the queue is closed.
    bool Pop(T& item);
    void Close();

   private:
    Mutex mutex_;
    CondVar not_empty_;
    std::deque<T> items_ TROUPE_GUARDED_BY(mutex_);
    bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
  };

  void LookForStallsSoon();
  void LookForStalls();

  const ThreadExecutorOptions options_;
  Workers workers_;
  std::vector<std::unique_ptr<DispatcherExecutor>> dispatchers_;  // fixed at construction
  PinnedThreads pinned_;
  Queue<absl::AnyInvocable<void()>> blocking_;
  internal::CallbackGuard blocking_guard_{"blocking work"};

  // Used only by the timers' thread, once set.
  internal::StallDetector stall_detector_;
  std::function<void(const internal::StalledTurn&)> on_stall_;

  TimerService timers_;

  Mutex stop_mutex_;  // held for the whole of Stop, so that one runs at a time
  std::vector<std::thread> threads_ TROUPE_GUARDED_BY(stop_mutex_);
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_H_
