// The executor of production: worker threads for turns, a few threads for work that blocks, one thread for timers. An
// idle executor uses no CPU: all threads sleep until there is something to do or a timer is due, unless a dispatcher
// busy-waits. workers.h says how actors get their turns, and thread_placement.h on which CPUs.
#ifndef TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_H_
#define TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/callback_guard.h"
#include "actor/base/mutex.h"
#include "actor/executor/affinity.h"
#include "actor/executor/executor.h"
#include "actor/executor/home_process.h"
#include "actor/executor/placed_executor.h"
#include "actor/executor/stall_detector.h"
#include "actor/executor/thread_executor_options.h"
#include "actor/executor/thread_placement.h"
#include "actor/executor/workers.h"
#include "actor/timers/timer_service.h"

namespace troupe {

class ThreadExecutor final : public Executor {
 public:
  // Fails as PlaceThreads does, for example if a list of CPUs is malformed or not allowed.
  static absl::StatusOr<std::unique_ptr<ThreadExecutor>> Create(const ThreadExecutorOptions& options);
  // Ends the process where Create would fail.
  explicit ThreadExecutor(const ThreadExecutorOptions& options);
  // `placement` is what PlaceThreads has returned for these options, or the default.
  ThreadExecutor(ThreadExecutorOptions options, const ThreadPlacement& placement);
  ~ThreadExecutor() override;

  Instant Now() const override;
  Instant CoarseNow() const override;
  absl::Time WallTime() const override { return absl::Now(); }
  uint64_t Seed() override;
  void Schedule(Runnable& runnable) override { workers_.Schedule(runnable); }
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) override { workers_.AtEndOfTurn(std::move(hook)); }
  absl::StatusOr<Executor*> Place(const Dispatch& dispatch) override;
  [[nodiscard]] bool RunBlocking(absl::AnyInvocable<void()> work) override;
  [[nodiscard]] bool RunInBackground(absl::AnyInvocable<void()> work) override;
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

  using WorkQueue = Queue<absl::AnyInvocable<void()>>;

  // The life of a blocking or background thread.
  void Serve(WorkQueue& queue, int nice);
  void LookForStallsSoon();
  void LookForStalls();

  const internal::HomeProcess home_;
  const ThreadExecutorOptions options_;
  Workers workers_;
  std::vector<std::unique_ptr<DispatcherExecutor>> dispatchers_;  // fixed at construction
  PinnedThreads pinned_;
  WorkQueue blocking_;
  WorkQueue background_;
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
