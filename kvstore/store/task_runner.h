// Lets a thread-safe service write its multi-step calls as coroutines, by running them in the turns of one actor.
#ifndef TROUPE_KVSTORE_STORE_TASK_RUNNER_H_
#define TROUPE_KVSTORE_STORE_TASK_RUNNER_H_

#include <cstddef>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "cluster/operators/done.h"

namespace troupe {

template <typename R>
struct RunTask {
  using Result = std::conditional_t<std::is_same_v<R, absl::Status>, void, R>;
  Task<R> task;
};

class TaskHost : public Actor<TaskHost> {
 public:
  static constexpr bool kReentrant = true;

  template <typename R>
  Task<R> Handle(RunTask<R> run, Context&) {
    co_return co_await std::move(run.task);
  }
};

// Waits, in a task that has no actor's context.
inline Task<> SleepUntil(Executor& executor, Instant time) {
  std::pair<Future<void>, Reply<void>> timer = MakeFuture<void>(executor, time);
  (co_await std::move(timer.first)).IgnoreError();
}

// Thread-safe. Tasks interleave only where they wait. When the actor system stops, they are destroyed there.
class TaskRunner {
 public:
  // Up to `capacity` tasks run, and as many wait for that. Further ones get kResourceExhausted.
  TaskRunner(ActorSystem& system, size_t capacity)
      : executor_(system.executor()), host_(system.Spawn<TaskHost>(SpawnOptions{.mailbox_capacity = capacity})) {}

  // The future ends by the deadline, but that does not stop a task which has begun.
  template <typename R>
  Future<typename RunTask<R>::Result> Start(Task<R> task, Instant deadline) const {
    return host_.Ask(RunTask<R>{std::move(task)}, deadline - executor_.Now());
  }

  template <typename R>
  void Answer(Task<R> task, Instant deadline, Done<R> done) const {
    Start(std::move(task), deadline).Then(std::move(done));
  }

 private:
  Executor& executor_;
  const Address<TaskHost> host_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_TASK_RUNNER_H_
