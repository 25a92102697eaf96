#include "actor/executor/turn.h"

#include <glog/logging.h>

#include "actor/executor/outside_batch.h"
#include "actor/executor/this_worker.h"

namespace troupe {

bool InActorTurn() { return internal::turn_mark.actor.load(std::memory_order_relaxed) != 0; }

namespace internal {
namespace {
constinit thread_local bool waiting_forbidden = false;
constinit thread_local bool waiting_allowed = false;
constinit thread_local bool runs_callbacks = false;
}  // namespace

constinit thread_local TurnMark turn_mark;
constinit thread_local ThisWorker this_worker;

void CheckMayWait() {
  const bool may_wait = waiting_allowed || (!InActorTurn() && !waiting_forbidden);
  CHECK(may_wait) << "a wait in an actor's turn or a timer's callback holds up others; use Context::Then";
  if (OutsideBatch::IsOpen()) OutsideBatch::Flush();
}
void ForbidWaiting() { waiting_forbidden = true; }
void AllowWaiting() { waiting_allowed = true; }
void MarkCallbackThread() { runs_callbacks = true; }
bool OnCallbackThread() { return runs_callbacks; }

}  // namespace internal
}  // namespace troupe
