// The seam behind an address: an actor as its senders see it, and as the message being handled sees it.
#ifndef TROUPE_ACTOR_MESSAGE_CELL_H_
#define TROUPE_ACTOR_MESSAGE_CELL_H_

#include <coroutine>
#include <memory>
#include <string>
#include <typeinfo>

#include "absl/status/status.h"
#include "actor/executor/executor.h"
#include "actor/mailbox/mailbox_item.h"
#include "actor/message/actor_id.h"
#include "actor/message/envelope.h"
#include "actor/message/future.h"
#include "actor/message/task.h"

namespace troupe {

// The notice that each watcher of a terminated actor gets once.
struct Terminated {
  static constexpr bool kControl = true;
  ActorId id;
  // OK if the actor was stopped, otherwise the failure that ended it.
  absl::Status reason;
};

// One actor as others see it. LocalCell (actor/cell) serves the actors of this process; another layer may serve actors
// of other nodes by the same calls, and callers cannot tell them apart.
//   Threads:  any thread may call any function; none blocks.
//   Ordering: messages from one sender to one cell keep their order, within each queue.
//   Lifetime: a cell lives for as long as it is referred to; once its actor is gone, it answers that the actor has
//             terminated.
class Cell {
 public:
  virtual ~Cell() = default;

  // Returns false if the message was refused; its asker then has the error, and the dead letter is counted.
  virtual bool Deliver(std::unique_ptr<Envelope> envelope) = 0;

  // For senders that wait for room. Like Deliver, except that a message that finds the mailbox full stays with the
  // caller, whatever the mailbox's policy. The mailbox of an actor on another node cannot be seen from here: such a
  // cell never returns kFull, and a message that finds no room there is refused there.
  enum class Offered { kTaken, kRefused, kFull };
  virtual Offered Offer(std::unique_ptr<Envelope>& envelope) {
    return Deliver(std::move(envelope)) ? Offered::kTaken : Offered::kRefused;
  }
  // For a sender that was told kFull: answers `room` when another offer is worth while. The answer does not reserve a
  // place, so other senders may take it first.
  virtual void AwaitRoom(Reply<void> room) { room(absl::OkStatus()); }

  // Ends the actor after what waits in its system queue, and before what waits in its user queue.
  virtual void Stop() = 0;

  // Calls NotifyTerminated on `watcher` once: when the actor terminates, or now if it already has.
  virtual void AddWatcher(std::shared_ptr<Cell> watcher) = 0;
  virtual void RemoveWatcher(ActorId watcher) = 0;
  virtual void NotifyTerminated(ActorId who, absl::Status reason) = 0;

  // Unique among all actors that an actor of this process can watch: a layer that serves actors of other nodes must
  // give them ids that no local actor has.
  virtual ActorId id() const = 0;
  virtual bool alive() const = 0;
  // A name for people: the registered name if there is one, otherwise the type and the id.
  virtual std::string label() const = 0;
  // The executor that keeps the deadlines of asks to this actor.
  virtual Executor& executor() = 0;
};

// A cell whose handlers run in turns on this thread: what envelopes and coroutines need from it while it invokes them.
// All but PostSignal and Hold may be called only in the actor's turn.
class TurnCell : public Cell, public Runnable {
 public:
  // Work of the runtime that is done in the actor's turn.
  class Signal : public MailboxItem {
   public:
    Signal() : MailboxItem(/*is_signal=*/true) {}
    virtual void Run(TurnCell& cell) = 0;
  };

  // Returns false if the actor has terminated; the signal was then destroyed unrun. Any thread may call this.
  virtual bool PostSignal(std::unique_ptr<Signal> signal) = 0;
  // A reference that keeps the cell beyond its actor's life; null before the actor starts and after it has terminated.
  virtual std::shared_ptr<TurnCell> Hold() const = 0;

  // Whether Context::Fail was called in the current callback.
  bool failure_pending() const { return failure_pending_; }
  // The next user message, if one waits now in an envelope of exactly this type, to be handled together with the
  // current message; otherwise null.
  virtual std::unique_ptr<Envelope> NextInBatch(const std::type_info& envelope_type) = 0;
  // Ends the turn after the current callback, so that other actors have theirs.
  virtual void EndTurnSoon() = 0;
  // Resumes a suspended handler, if its incarnation is still the current one.
  virtual void Resume(internal::TaskRun& run, std::coroutine_handle<> at) = 0;

 protected:
  bool failure_pending_ = false;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_CELL_H_
