// The front door of actor/timers: the timers and deadlines of an executor with threads. Many are armed, and few expire.
//
// The path of a deadline: Arm rounds its time up to a tick and puts it on the wheel of the calling thread's shard. Most
// are disarmed before they are due. The timers' thread sleeps until the earliest tick of all shards, takes what is due
// off the wheels (FireDue), and calls Deadline::Expire on each.
//
// Read next: deadline.h (what is armed), timer_wheel.h (the data structure), cron.h (schedules; not used by this
// service).
#ifndef TROUPE_ACTOR_TIMERS_TIMER_SERVICE_H_
#define TROUPE_ACTOR_TIMERS_TIMER_SERVICE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/timers/deadline.h"
#include "actor/timers/timer_wheel.h"

namespace troupe {

// Hierarchical wheels (timer_wheel.h) in shards chosen by thread, so that arming or disarming takes one lock that
// hardly any other thread wants and sets a few links. There is no system call, unless the new timer is earlier than all
// others and the waiting thread must be woken to wait for less.
//   Threads:  any thread may call any function, but only one runs Run; tests call FireDue instead.
//   Ordering: deadlines that are due at one look expire by time, to the tick (0.26 ms); within a tick those armed by
//             one thread expire in the order in which they were armed.
//   Limits:   any number; a million work well. A Deadline takes no memory here, a RunAt about 170 bytes. A deadline
//             expires up to two ticks late and never early, and no lock is held for more than kStepsPerLock steps.
class TimerService {
 public:
  // Time begins about at `now`: a deadline armed for an earlier moment is due at once.
  explicit TimerService(Instant now);
  ~TimerService();

  // Arm, Disarm, RunAt and Cancel do what Executor promises. Arm returns false if the service has stopped, and the
  // deadline will not expire.
  bool Arm(Deadline& deadline, Instant when);
  static void Disarm(Deadline& deadline);
  TimerId RunAt(Instant when, absl::AnyInvocable<void()> callback);
  bool Cancel(TimerId id);

  // Expires deadlines until Stop, by this clock, which must be the machine's steady clock.
  void Run(absl::FunctionRef<Instant()> clock);
  // Expires all deadlines, drops the callbacks, and refuses new ones. Run will return, but may still be in a callback.
  void Stop();

  // The two halves of Run. Earliest returns the time at which to look again, or Never if nothing is armed. FireDue
  // expires all that is due.
  Instant Earliest();
  void FireDue(Instant now);

 private:
  friend struct internal::TimerShard;
  class Callback;

  static constexpr int kTickShift = 18;  // a tick is 2^18 nanoseconds
  static constexpr size_t kShards = 8;
  static constexpr size_t kStepsPerLock = 256;

  // The caller holds the shard's lock. The definition says so to clang, since a shard has no members here.
  static void Insert(internal::TimerShard& shard, Deadline& deadline, Instant when);
  internal::TimerShard& OfThisThread();
  // Wakes the timers' thread if it waits for a later time than `when`.
  void CallFor(Instant when);
  // Expires the deadlines in `ended` and drops the caller's reference to each.
  static void End(std::vector<Deadline*>& ended, const absl::Status& status);

  const std::unique_ptr<internal::TimerShard[]> shards_;
  // The time at which the thread will look again; Never while it is deciding. The thread stores Never before it locks
  // a shard, and CallFor loads after an insertion under that lock, so one of the two sees the other.
  std::atomic<int64_t> next_look_{Instant::Never().nanos()};
  std::vector<Deadline*> due_;  // used within FireDue only

  Mutex mutex_;
  CondVar changed_;
  bool stopped_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_TIMERS_TIMER_SERVICE_H_
