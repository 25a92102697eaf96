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
//   Limits:  the actors are scheduled early after kMaxMessages messages, or after a quarter of a receiver's mailbox
//            capacity. Before the thread waits for a Future, the hooks run too. It must not wait in any other way.
#ifndef TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_
#define TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_

#include <cstddef>
#include <memory>

#include "actor/executor/end_of_turn.h"
#include "actor/executor/ready_work.h"
#include "actor/executor/thread_platform.h"

namespace troupe {

class [[nodiscard]] OutsideBatch {
 public:
  static constexpr size_t kMaxMessages = 256;

  OutsideBatch();
  ~OutsideBatch();
  OutsideBatch(const OutsideBatch&) = delete;
  OutsideBatch& operator=(const OutsideBatch&) = delete;

  // The rest is for the runtime, and needs an open batch.

  static bool IsOpen() { return open_; }
  // Schedules the Runnable later. The executor may have ended by then.
  static void Hold(const std::shared_ptr<BasicReadyWork<ThreadPlatform>>& work, Runnable& runnable);
  static void CountMessage(size_t mailbox_capacity);
  // Returns false while the hooks run.
  static bool AddHook(std::shared_ptr<EndOfTurnHook> hook);
  // Does what the end of the batch does, and keeps it open.
  static void Flush();

 private:
  static thread_local constinit bool open_;

  const bool outermost_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_OUTSIDE_BATCH_H_
