// The threads that give actors their turns.
//
// A worker takes what ready_work.h gives it. Without work it looks around for a moment, then sleeps. While other
// workers run actors, one sleeper wakes every millisecond to see whether something has waited too long (parking.h);
// while none does, all sleep without a timeout. So work that waits behind an endless handler soon moves to another
// worker, as long as there is one outside such handlers, and no message pays for reading a clock.
//
//   Threads:  any thread may call Schedule.
//   Ordering: the actors of one queue take turns in the order in which they were scheduled.
//   Lifetime: the rules of Executor::Schedule and Executor::Stop hold.
#ifndef TROUPE_ACTOR_EXECUTOR_WORKERS_H_
#define TROUPE_ACTOR_EXECUTOR_WORKERS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "actor/executor/ready_work.h"
#include "actor/executor/stall_detector.h"
#include "actor/executor/thread_placement.h"
#include "actor/executor/thread_platform.h"

namespace troupe {

class Workers {
 public:
  // The part of a ThreadPlacement that is for these workers.
  struct Affinity {
    std::vector<WorkerPlacement> workers;  // one for each worker, or none
    std::vector<int> other_cpus;
    bool busy_wait;
  };

  // `executor` is the one whose Schedule leads here. `name` (its first 15 bytes) is what debuggers call the threads.
  Workers(const Executor& executor, int workers, int messages_per_turn, std::string_view name = "worker",
          const Affinity& affinity = {});
  ~Workers();

  void Schedule(Runnable& runnable) {
    if (current_ != nullptr && &current_->shared == &work_) return ScheduleHere(runnable);
    ScheduleFromOutside(runnable);
  }
  // Does the same for an actor of the executor whose worker this thread is (this_worker.h), at less cost.
  static void ScheduleHere(Runnable& runnable) { current_->shared.Schedule(runnable, &current_->work); }
  // May be called only in a turn of one of these workers.
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook);
  void Stop();

  // Has `begin` called on a worker, before its turn, whenever activity begins: at the first turn, and at the first one
  // after EndActive. May be called once at most, before anything is scheduled.
  void OnActive(std::function<void()> begin);
  // Returns true if the activity is over: all workers sleep, or one of them has begun the next activity already.
  bool EndActive();
  size_t count() const { return workers_.size(); }
  // How many of them sleep at the moment.
  size_t count_asleep() const { return work_.asleep(); }
  bool asleep() const { return work_.all_asleep(); }
  // Shows `visit` what each worker is doing; a mark is null if its worker has not begun or has ended. No worker ends
  // meanwhile.
  void VisitTurnMarks(absl::FunctionRef<void(const std::vector<const internal::TurnMark*>&)> visit);

 private:
  using Work = BasicReadyWork<ThreadPlatform>;

  // Each turn reads it, so it shares no cache line.
  struct alignas(64) Worker {
    Worker(Work& its_shared, Work::Worker& its_work) : shared(its_shared), work(its_work) {}

    Work& shared;
    Work::Worker& work;
    EndOfTurnHooks hooks;  // touched by the worker's thread only
    std::thread thread;
  };

  static thread_local constinit Worker* current_;

  void ScheduleFromOutside(Runnable& runnable);
  void Run(Worker& self);
  // Ends the batch of a worker that has nothing to run, or else waits for something. May return null.
  Runnable* AfterAllWork(Worker& self);
  void BeginActive();
  void ShowTurnMark(size_t worker, const internal::TurnMark* mark);

  const int messages_per_turn_;
  const bool busy_wait_;
  const std::shared_ptr<Work> work_owner_;  // an OutsideBatch may keep it for longer
  Work& work_;
  std::vector<std::unique_ptr<Worker>> workers_;

  std::atomic<bool> active_{true};  // true until OnActive, so that no turn calls begin_active_ before that is set
  std::function<void()> begin_active_;
  Mutex marks_mutex_;
  std::vector<const internal::TurnMark*> marks_ TROUPE_GUARDED_BY(marks_mutex_);  // in the order of workers_
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_WORKERS_H_
