// Lets a thread that is no worker, such as a network thread, hand over a whole batch of work at once.
//
//   {
//     const OutsideBatch batch;
//     for (Request& request : requests) ActorOf(request).Tell(std::move(request));
//   }  // one worker is woken, and finds all of the actors ready
//
// Without it, the first message wakes a worker, which may take this thread's core, handle that message alone, and send
// the result in a write of its own.
//
// While a batch is open, its messages reach their mailboxes at once, but idle actors are scheduled only at its end.
// CallAtEndOfTurn (end_of_turn.h) works too, and its hooks run at the end. Pinned actors are not held back.
//
//   Threads: a batch belongs to the thread that opens it. Batches nest, and the outermost counts.
//   Limits:  the actors are scheduled early after kMaxMessages messages, so that their mailboxes do not fill, and
//            before the thread waits for a Future. It must not wait for an actor in any other way.
#ifndef TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_
#define TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_

#include <memory>
#include <vector>

#include "actor/executor/end_of_turn.h"
#include "actor/executor/ready_work.h"
#include "actor/executor/thread_platform.h"

namespace troupe {

class [[nodiscard]] OutsideBatch {
 public:
  static constexpr int kMaxMessages = 256;

  OutsideBatch();
  ~OutsideBatch();
  OutsideBatch(const OutsideBatch&) = delete;
  OutsideBatch& operator=(const OutsideBatch&) = delete;

  // The rest is for the runtime.

  // Null if this thread has no open batch.
  static OutsideBatch* Current() { return current_; }
  // Schedules the Runnable later. The executor may have ended by then.
  void Hold(const std::shared_ptr<BasicReadyWork<ThreadPlatform>>& work, Runnable& runnable);
  void CountMessage();
  // Schedules the Runnables that are held.
  void Release();
  // Returns false while the hooks run.
  bool AddHook(std::shared_ptr<EndOfTurnHook> hook);

 private:
  static thread_local constinit OutsideBatch* current_;

  std::shared_ptr<BasicReadyWork<ThreadPlatform>> work_;  // where held_ belongs
  std::vector<Runnable*> held_;
  int messages_ = 0;  // since the last Release
  bool ending_ = false;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_
