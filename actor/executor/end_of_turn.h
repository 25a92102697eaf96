// End-of-turn hooks: many actors share one write.
//
//   class SharedLog : public EndOfTurnHook {
//    public:
//     void Append(std::string entry, Reply<void> written);  // by actors, in their turns
//     void EndOfTurn() override;                            // one write for all that was appended, then the replies
//   };
//
//   void Handle(Put put, Reply<void> reply, Context& context) {
//     log_->Append(Encode(put), std::move(reply));
//     context.AtEndOfTurn(log_);
//   }
//
// A worker gives turns to one actor after another. A batch begins with the first turn that asks for a hook. It ends
// when no actor waits for this worker any more, after kTurns turns, or after kTime, whichever comes first (no turn is
// cut short), and always before the worker looks for work elsewhere or sleeps. Then each hook that was asked for is
// called once, however many actors asked for it, on the thread that ran the turns. An actor that asked may have
// terminated by then.
#ifndef TROUPE_ACTOR_EXECUTOR_END_OF_TURN_H_
#define TROUPE_ACTOR_EXECUTOR_END_OF_TURN_H_

#include <chrono>
#include <memory>
#include <vector>

#include "actor/base/callback_guard.h"

namespace troupe {

class EndOfTurnHook {
 public:
  virtual ~EndOfTurnHook() = default;

  // No actor's turn runs on this thread meanwhile. But each worker calls the hook for its own batch, so several threads
  // may be in here at once, while turns on other workers use the same data. The hook may Tell actors but must not Wait.
  // Disk work belongs on the blocking threads (Executor::RunBlocking), unless only pinned actors ask for this hook. An
  // exception is logged; of many exceptions only some are (callback_guard.h).
  virtual void EndOfTurn() = 0;
};

// The hooks that one worker has to call at the end of its batch. Not thread-safe.
class EndOfTurnHooks {
 public:
  static constexpr int kTurns = 64;
  static constexpr std::chrono::microseconds kTime{200};
  // A batch with this many different hooks ends with the current turn.
  static constexpr size_t kHooks = 64;

  bool pending() const { return !hooks_.empty(); }
  // Adds a hook to the batch, from within a turn.
  void Add(std::shared_ptr<EndOfTurnHook> hook);
  // Called after each turn while a hook is pending: ends the batch if it is long enough.
  void AfterTurn();
  // Ends the batch and calls its hooks.
  void Run();

 private:
  std::vector<std::shared_ptr<EndOfTurnHook>> hooks_;
  internal::CallbackGuard guard_{"an end-of-turn hook"};
  int turns_ = 0;  // turns in this batch
  std::chrono::steady_clock::time_point begun_;
};

namespace internal {
// Those of the worker whose thread this is; null on other threads.
extern constinit thread_local EndOfTurnHooks* turn_hooks;
}  // namespace internal

// For code below the actors, such as a connection, which does not know who calls it: if that is an actor in its turn,
// the hook will be called when the worker's batch ends. In an OutsideBatch, it is called at the end of that. Returns
// false elsewhere.
bool CallAtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook);

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_END_OF_TURN_H_
