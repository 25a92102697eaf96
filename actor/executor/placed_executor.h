// Executors for actors that do not share the workers. They give turns on threads of their own, and pass all other calls
// on to the executor that they belong to.
#ifndef TROUPE_ACTOR_EXECUTOR_PLACED_EXECUTOR_H_
#define TROUPE_ACTOR_EXECUTOR_PLACED_EXECUTOR_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "actor/executor/thread_executor_options.h"
#include "actor/executor/workers.h"

namespace troupe {

class PlacedExecutor : public Executor {
 public:
  explicit PlacedExecutor(Executor& home) : home_(home) {}

  Instant Now() const override { return home_.Now(); }
  Instant CoarseNow() const override { return home_.CoarseNow(); }
  absl::Time WallTime() const override { return home_.WallTime(); }
  uint64_t Seed() override { return home_.Seed(); }
  [[nodiscard]] bool RunBlocking(absl::AnyInvocable<void()> work) override {
    return home_.RunBlocking(std::move(work));
  }
  [[nodiscard]] bool RunInBackground(absl::AnyInvocable<void()> work) override {
    return home_.RunInBackground(std::move(work));
  }
  TimerId RunAt(Instant when, absl::AnyInvocable<void()> callback) override {
    return home_.RunAt(when, std::move(callback));
  }
  bool CancelTimer(TimerId id) override { return home_.CancelTimer(id); }
  Instant DeadlineIn(Duration timeout) const override { return home_.DeadlineIn(timeout); }
  void Arm(Deadline& deadline, Instant when) override { home_.Arm(deadline, when); }
  void Disarm(Deadline& deadline) override { home_.Disarm(deadline); }

 private:
  Executor& home_;
};

// A dispatcher: a set of workers beside the shared ones, for actors that ask for it by name.
class DispatcherExecutor final : public PlacedExecutor {
 public:
  DispatcherExecutor(Executor& home, const ThreadExecutorOptions::Dispatcher& options,
                     const Workers::Affinity& affinity)
      : PlacedExecutor(home),
        name_(options.name),
        workers_(*this, options.workers, options.messages_per_turn, name_, affinity) {}

  const std::string& name() const { return name_; }
  void Schedule(Runnable& runnable) override { workers_.Schedule(runnable); }
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) override { workers_.AtEndOfTurn(std::move(hook)); }
  void Stop() override { workers_.Stop(); }

 private:
  const std::string name_;
  Workers workers_;
};

// Threads that serve one actor each.
//   Threads:  any thread may call any function.
//   Limits:   at most `limit` threads that have not ended.
//   Lifetime: a thread ends when its actor is retired, or at StopTurns. The executor that Start returns is valid until
//             it is retired, and at the longest until this object is destroyed.
class PinnedThreads {
 public:
  // The threads run on `cpus`, unless that is empty.
  PinnedThreads(Executor& home, int limit, int messages_per_turn, std::vector<int> cpus = {});
  ~PinnedThreads();

  // Starts a thread for the one Runnable that will be scheduled there. Fails with kResourceExhausted at the limit, with
  // kUnavailable after StopTurns.
  absl::StatusOr<Executor*> Start(std::string_view name);
  // No turn begins after this; turns that are running may go on.
  void StopTurns();
  // Waits until all threads have ended; StopTurns must have been called. Clang does not check the lock here: no thread
  // is added or removed any more, and the threads that end still take the lock.
  void Join() TROUPE_NO_THREAD_SAFETY_ANALYSIS;

 private:
  class Thread;

  void Run(Thread& thread);

  Executor& home_;
  const int limit_;
  const int messages_per_turn_;
  const std::vector<int> cpus_;

  Mutex mutex_;
  bool stopped_ TROUPE_GUARDED_BY(mutex_) = false;
  std::vector<std::unique_ptr<Thread>> threads_ TROUPE_GUARDED_BY(mutex_);
  // The last thread that ended; the next one to end joins it, so that at most one is unjoined.
  std::unique_ptr<Thread> ended_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_PLACED_EXECUTOR_H_
