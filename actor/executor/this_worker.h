// What the actors in their turns know of the worker whose thread this is.
#ifndef TROUPE_ACTOR_EXECUTOR_THIS_WORKER_H_
#define TROUPE_ACTOR_EXECUTOR_THIS_WORKER_H_

#include <cstdint>

#include "actor/executor/owner_lock.h"

namespace troupe {

class Executor;

namespace internal {

// The messages that a worker's actors have sent to actors of other workers. Such a message costs several times as much
// as one that stays, so where there are many of them, one worker does more alone than two together (ready_work.h).
struct Crossings {
  static constexpr uint32_t kMany = 64;

  // `holder` is the lock of the worker that holds the receiver. A worker that gets most of the messages ends up as the
  // partner (Boyer and Moore, MJRTY: A Fast Majority Vote Algorithm, 1981).
  void Add(const void* holder) {
    if (lead == 0) partner = holder;
    if (partner != holder) {
      --lead;
    } else if (++lead == kMany) {
      turns_until_look = 1;
    }
  }

  const void* partner = nullptr;
  uint32_t lead = 0;              // how many more messages went to the partner than to all others
  uint32_t turns_until_look = 1;  // the worker looks around before that many turns
};

// All null on a thread that is no worker.
struct ThisWorker {
  // The lock of the worker's ready queue. It stands for the worker wherever an actor says which worker holds it.
  OwnerLock* lock = nullptr;
  // The executor whose actors get their turns here.
  const Executor* executor = nullptr;
  Crossings* crossings = nullptr;
};
extern constinit thread_local ThisWorker this_worker;

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_THIS_WORKER_H_
