// The fate of messages beside their plain handling: handlers that wait or fail, dead letters, senders that wait for
// room.
#include <utility>

#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"
#include "actor/message/await.h"
#include "actor/message/task.h"

namespace troupe {

void LocalCell::Resume(internal::TaskRun& run, std::coroutine_handle<> at) {
  const bool went_well = RunGuarded([&] {
    const internal::CauseScope scope(flags_.traced ? run.envelope().cause : 0);
    run.Run(at);
  });
  if (went_well && !run.done()) return StopIfRequested();
  // The failure is taken before the coroutine is destroyed, since a destructor in it may report one of its own.
  absl::Status failure = TakeFailure();
  std::unique_ptr<Envelope> envelope = rare_->coroutines().Take(run);
  if (went_well) {
    envelope.reset();
  } else {
    FailHandler(std::move(envelope), std::move(failure));
  }
  StopIfRequested();
}

void LocalCell::FailHandler(std::unique_ptr<Envelope> envelope, absl::Status failure) {
  envelope->Fail(failure);
  // The envelope is destroyed before the failure is handled: a coroutine in it must not outlive the actor.
  envelope.reset();
  // A failure that a destructor in the coroutine reported is not the next callback's.
  TakeFailure().IgnoreError();
  HandleFailure(std::move(failure));
}

void LocalCell::Bury(DeadLetterReason reason, Envelope& envelope) {
  // An address may outlive its system, and then nobody counts dead letters.
  if (!alive() && !CellHost::Exists(&host_))
    return envelope.Fail(DeadLetterStatus(reason, "an actor of an ended system"));
  envelope.Fail(DeadLetterStatus(reason, label()));
  CountDeadLetter(reason, envelope);
}

void LocalCell::CountDeadLetter(DeadLetterReason reason, const Envelope& envelope) {
  particulars_.CountDeadLetter(reason, type_kind());
  host_.CountDeadLetter(reason, *this, envelope);
}

void LocalCell::AwaitRoom(Reply<void> room) {
  // If the actor has terminated, the reply is destroyed with this callback, and the sender's next offer finds out.
  // Otherwise the actor looks whether there is room when it ends a turn.
  Post([this, room = std::move(room)]() mutable {
    if (!alive()) return;
    senders_wait_ = true;
    rare().room_waiters().Add(std::move(room));
  });
}

void LocalCell::Drain() {
  Post([this] {
    // An actor drains only once: messages that came after the first call are too late.
    if (flags_.draining) return;
    flags_.draining = true;
    // The mail is taken now, even if the actor is restarting, since later messages are not to be handled.
    rare().replay().TakeMailbox();
  });
}

}  // namespace troupe
