// The state of a thread: the actor that has its turn there, and whether the thread may wait for others.
#ifndef TROUPE_ACTOR_EXECUTOR_TURN_H_
#define TROUPE_ACTOR_EXECUTOR_TURN_H_

#include <atomic>
#include <cstdint>
#include <typeinfo>
#include <utility>

namespace troupe {

// Whether this thread is inside an actor's turn, where waiting would hold up every actor of its worker.
bool InActorTurn();

namespace internal {

// The present work of one thread, for others to see. The thread itself writes the mark, and the stall detector reads
// it.
struct TurnMark {
  std::atomic<uint64_t> handler{0};  // the number of handlers that this thread has begun
  std::atomic<uint64_t> actor{0};    // the id of the actor whose turn it is; 0 between turns
  std::atomic<const std::type_info*> message{nullptr};
  // The low bits of the number of the traced message that this thread works for, or 0. No other thread reads it.
  uint32_t cause = 0;

  void Begin(uint64_t actor_id) {
    actor.store(actor_id, std::memory_order_relaxed);
    Count();
  }
  // Notes that a handler begins. `type` is the message's type; null for a hook or a continuation.
  void Handling(const std::type_info* type) {
    message.store(type, std::memory_order_relaxed);
    Count();
  }
  void Count() { handler.store(handler.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed); }
  void End() { actor.store(0, std::memory_order_relaxed); }
};
extern constinit thread_local TurnMark turn_mark;

// While it lives, the messages that this thread sends have this cause (cell/message_trace.h).
class CauseScope {
 public:
  explicit CauseScope(uint32_t cause) : outer_(std::exchange(turn_mark.cause, cause)) {}
  CauseScope(const CauseScope&) = delete;
  ~CauseScope() { turn_mark.cause = outer_; }

 private:
  const uint32_t outer_;
};

// Ends the process if this thread must not wait: it is in a turn, or ForbidWaiting was called, and not AllowWaiting.
// Otherwise schedules the actors that its OutsideBatch holds, since the wait may be for them.
void CheckMayWait();
// Makes a wait on this thread end the process from now on, since others wait for this thread.
void ForbidWaiting();
// Allows waits in turns on this thread, since they hold up no other actor.
void AllowWaiting();
// Marks this thread as one that delivers a client's answers. A wait on it fails from now on, instead of holding up the
// answer that it waits for.
void MarkCallbackThread();
bool OnCallbackThread();

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_TURN_H_
