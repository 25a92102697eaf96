// Actors: objects that share nothing and handle one message at a time. The front door of actor/.
//
//   struct Greet { using Result = std::string; std::string name; };
//
//   class Greeter : public troupe::Actor<Greeter> {
//    public:
//     std::string Handle(Greet greet, Context&) { return "Hello, " + greet.name + "!"; }
//   };
//
//   troupe::ActorSystem system;
//   troupe::Address<Greeter> greeter = system.Spawn<Greeter>();
//   greeter.Tell(Greet{"World"});
//   absl::StatusOr<std::string> reply = greeter.Ask(Greet{"Cinema"}).Wait();
//
// The path of one message: Address::Tell wraps it in a HandlerEnvelope, which knows the types of actor and message. The
// Cell behind the address takes the envelope (LocalCell::Deliver), and the actor's Mailbox queues it. A sender that
// finds the actor idle hands the actor to the Executor. A worker gives the actor a turn (LocalCell::RunTurn), which
// pops the envelope and invokes the handler. The answer goes back through the envelope's Reply to the asker's Future.
// Nothing on this path blocks.
//
// Read next: actor_context.h (what an actor may do), message/address.h (how an actor is reached), message/envelope.h
// (the forms of a handler), message/task.h (handlers that wait), cell/local_cell.h (an actor's life),
// cell/supervision.h (what a failure does), executor/executor.h and executor/deterministic_executor.h (what actors run
// on).
#ifndef TROUPE_ACTOR_ACTOR_H_
#define TROUPE_ACTOR_ACTOR_H_

#include "absl/status/status.h"
#include "actor/actor_context.h"
#include "actor/base/shared_buffer.h"
#include "actor/cell/actor_base.h"
#include "actor/cell/local_cell.h"
#include "actor/message/address.h"
#include "actor/message/envelope.h"
#include "actor/message/recipient.h"
#include "actor/message/task.h"
#include "actor/system/actor_system.h"

namespace troupe {

namespace internal {
template <typename Hook>
void CallHook(Hook hook) {
  static_assert(!kIsTask<decltype(hook())>, "a hook may not be a coroutine; only handlers may");
  hook();
}
}  // namespace internal

// An actor that a user writes. Beside its Handle functions it may define any of these hooks:
//   void Started(Context&)                          runs first in each incarnation
//   void Stopping(Context&)                         runs last before the actor terminates, when its children are gone
//   void Restarting(const absl::Status&, Context&)  runs last in an incarnation that failed
// Hooks and handlers run one at a time, in the actor's turns. No hook or handler may block: blocking work goes to
// Context::RunBlocking, or to a thread of the actor's own (dispatch.h). A handler that is a coroutine (task.h) may
// wait; if the actor declares `static constexpr bool kReentrant = true;`, its other handlers run meanwhile.
template <typename Derived>
class Actor : public ActorBase {
 public:
  using Context = ActorContext<Derived>;

  void RunStarted(LocalCell& cell) override {
    if constexpr (requires(Derived & self, Context & context) { self.Started(context); }) {
      Context context(cell);
      internal::CallHook([&] { return static_cast<Derived&>(*this).Started(context); });
    }
  }
  void RunStopping(LocalCell& cell) final {
    if constexpr (requires(Derived & self, Context & context) { self.Stopping(context); }) {
      Context context(cell);
      internal::CallHook([&] { return static_cast<Derived&>(*this).Stopping(context); });
    }
  }
  void RunRestarting(LocalCell& cell, const absl::Status& failure) final {
    if constexpr (requires(Derived & self, Context & context) { self.Restarting(failure, context); }) {
      Context context(cell);
      internal::CallHook([&] { return static_cast<Derived&>(*this).Restarting(failure, context); });
    }
  }
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_ACTOR_H_
