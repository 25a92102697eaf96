// The Context that each handler and hook is given: what an actor may do in its turns.
#ifndef TROUPE_ACTOR_ACTOR_CONTEXT_H_
#define TROUPE_ACTOR_ACTOR_CONTEXT_H_

#include <glog/logging.h>

#include <concepts>
#include <memory>
#include <optional>
#include <stop_token>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/cell/actor_timer.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"
#include "actor/cell/spawn_options.h"
#include "actor/executor/run_blocking.h"
#include "actor/message/address.h"
#include "actor/message/answer_in_turn.h"
#include "actor/message/await.h"
#include "actor/message/envelope.h"
#include "actor/message/handler_envelope.h"
#include "actor/message/recipient.h"
#include "actor/message/task.h"
#include "actor/system/actor_system.h"
#include "actor/timers/cron.h"

namespace troupe {

namespace internal {
// Each tick of a repeating timer is a copy.
template <typename M, typename A>
concept Repeatable = HandledBy<M, A> && std::copy_constructible<M>;
}  // namespace internal

// The means by which an actor of type A acts on its surroundings. A Context is good only in the actor's own turns: copy
// it into continuations (Then, RunBlocking), but not into work that goes to another thread.
template <typename A>
class ActorContext {
 public:
  explicit ActorContext(TurnCell& cell, Envelope* in_hand = nullptr)
      : cell_(static_cast<LocalCell&>(cell)), in_hand_(in_hand) {}
  // A copy may outlive the callback, and so has no message in hand.
  ActorContext(const ActorContext& other) : cell_(other.cell_) {}

  Address<A> self() const { return Address<A>(cell_.self()); }
  ActorSystem& system() const { return cell_.host().system(); }
  Instant Now() const { return cell_.executor().Now(); }

  // The actor that sent the message in hand, or nobody (0) if the message came from outside the actors of this process.
  // A forwarded message has the actor that forwarded it as its sender; a timer or a notice has this actor itself.
  ActorId sender() const { return in_hand_ == nullptr ? ActorId() : in_hand_->sender; }
  // The sender's address, if the sender is a B and has not terminated; otherwise an empty address.
  template <typename B>
  Address<B> SenderAs() const {
    std::shared_ptr<LocalCell> sender_cell = system().Find(sender());
    return sender_cell != nullptr && sender_cell->actor_type() == typeid(B) ? Address<B>(std::move(sender_cell))
                                                                            : Address<B>();
  }

  // Creates a child, which terminates before this actor does, and when this incarnation ends.
  template <typename B, typename... Args>
  Address<B> Spawn(const SpawnOptions& options, Args... args) {
    return system().template SpawnUnder<B>(&cell_, options, std::move(args)...);
  }

  // Ends this actor after the current callback, before anything that waits in its mailbox.
  void Stop() { cell_.StopAfterCallback(); }
  // Makes the current callback count as failed; the callback should return soon. The status must not be OK.
  void Fail(absl::Status status) { cell_.Fail(std::move(status)); }

  // Calls the hook once when this worker's batch of turns ends, however many actors ask for the same hook
  // (end_of_turn.h).
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) {
    CHECK(InActorTurn()) << "an end-of-turn hook is asked for in a turn";
    cell_.turn_executor().AtEndOfTurn(std::move(hook));
  }

  // Handle(Terminated) will be called exactly once when `other` has terminated, or soon if it already has. Watching the
  // same actor twice is like watching it once. Unwatch cancels the watch and even a notice that is on its way. Watches
  // end with their incarnation; when an actor drains, its watches on its own children end with those children.
  template <typename B>
  void Watch(const Address<B>& other) {
    WatchCell(other.cell());
  }
  template <typename M>
  void Watch(const Recipient<M>& other) {
    WatchCell(other.cell());
  }
  template <typename B>
  void Unwatch(const Address<B>& other) {
    cell_.rare().watches().Unwatch(other.cell());
  }
  template <typename M>
  void Unwatch(const Recipient<M>& other) {
    cell_.rare().watches().Unwatch(other.cell());
  }

  // Handle(NameChanged<B>) will be called with the actor that is registered under this name, or with none: now and at
  // each change, also at a change that comes before the first call. No change is missed, and no two calls in a row say
  // the same. Following ends with the incarnation.
  template <typename B>
  void FollowName(std::string name) requires Handles<A, NameChanged<B>> {
    auto follower = std::make_shared<NameFollower>();
    follower->name = std::move(name);
    follower->type = &typeid(B);
    follower->make = [](const std::string& name, std::shared_ptr<Cell> holder) -> std::unique_ptr<Envelope> {
      return internal::MakeAs<Envelope, HandlerEnvelope<A, NameChanged<B>>>(
          NameChanged<B>{name, Address<B>(std::move(holder))});
    };
    cell_.rare().followed_names().Follow(std::move(follower));
  }
  // Stops following the name, and cancels even a notice that is on its way.
  template <typename B>
  void UnfollowName(std::string_view name) {
    cell_.rare().followed_names().Unfollow(name, typeid(B));
  }

  // The message comes to this actor after `delay`, or every `period`, the first time after one period. A tick that
  // comes late delays the next one, and ticks never pile up. The period must be positive (checked). Timers end with
  // their incarnation.
  template <HandledBy<A> M>
  TimerId After(Duration delay, M message) {
    return cell_.rare().timers().Start(delay, TimerFor(std::move(message), absl::ZeroDuration(), nullptr));
  }
  template <internal::Repeatable<A> M>
  TimerId Every(Duration period, M message) {
    CHECK(period > absl::ZeroDuration()) << "what repeats needs a period";
    return cell_.rare().timers().Start(period, TimerFor(std::move(message), period, nullptr));
  }
  // The message comes when the schedule says so, in a zone of the system's time zone database. cron.h explains
  // schedules: Cron("*/5 9-17 * * MON-FRI", message) comes every five minutes of the working day. Ticks that were
  // missed, because the actor was busy or the clock jumped, come once; a jump of the clock is noticed within a minute.
  // Fails with kInvalidArgument if the schedule is malformed, with kNotFound if there is no such zone.
  template <internal::Repeatable<A> M>
  absl::StatusOr<TimerId> Cron(std::string_view schedule, M message, std::string_view zone = "UTC") {
    absl::StatusOr<CronSchedule> parsed = CronSchedule::Parse(schedule);
    if (!parsed.ok()) return parsed.status();
    absl::StatusOr<absl::TimeZone> found = FindTimeZone(zone);
    if (!found.ok()) return found.status();
    auto clock = std::make_unique<CronClock>(*parsed, *found, cell_.executor().WallTime());
    return cell_.rare().timers().StartCron(TimerFor(std::move(message), absl::ZeroDuration(), std::move(clock)));
  }
  // Returns false if the timer has fired, was cancelled before, or never existed.
  bool Cancel(TimerId timer) { return cell_.rare().timers().Cancel(timer); }

  // Puts the message in hand aside, with its asker and deadline, until UnstashAll. Allowed once, inside the message's
  // own handler; what that handler returns then goes nowhere. At most the actor's `static constexpr size_t kStashLimit`
  // messages (1,000 by default) may be put aside; one more is refused with kResourceExhausted and becomes a dead
  // letter. A restart keeps the stash as it keeps the mailbox, and brings stashed messages back first. Fails with
  // kFailedPrecondition if `message` is not the message in hand, which is always so in a Batch.
  template <HandledBy<A> M>
  absl::Status Stash(M message) {
    MessageEnvelope<M>* in_hand = TakeInHand<M>();
    if (in_hand == nullptr) return NotInHand();
    return StashEnvelope(std::move(message), in_hand->TakeReply(), *in_hand);
  }
  template <HandledBy<A> M>
  absl::Status Stash(M message, Reply<ResultOf<M>> reply) {
    MessageEnvelope<M>* in_hand = TakeInHand<M>();
    if (in_hand == nullptr) return NotInHand();
    in_hand->LetGoOfLent();
    return StashEnvelope(std::move(message), std::move(reply), *in_hand);
  }
  // All stashed messages are handled next, in the order they were stashed: after stops and notices, before other mail.
  void UnstashAll() { cell_.rare().UnstashAll(); }
  // Declines to handle a message: it becomes a dead letter (kUnhandled), and its asker gets kFailedPrecondition.
  template <HandledBy<A> M>
  void Refuse(M message, Reply<ResultOf<M>> reply) {
    HandlerEnvelope<A, M> envelope(std::move(message), std::move(reply));
    cell_.Bury(DeadLetterReason::kUnhandled, envelope);
  }

  // Handle(IdleTimeout) is called when nobody has sent the actor anything for `limit`, and again after each further
  // such time, until CancelIdleTimeout or the end of the incarnation. The actor's own timers and notices do not count
  // as activity. The actor is not idle while a coroutine of its handlers waits.
  void SetIdleTimeout(Duration limit) requires Handles<A, IdleTimeout> {
    cell_.rare().idle_timer().Set(limit, []() -> std::unique_ptr<Envelope> {
      return internal::MakeAs<Envelope, HandlerEnvelope<A, IdleTimeout>>(IdleTimeout{});
    });
  }
  void CancelIdleTimeout() { cell_.rare().idle_timer().Cancel(); }

  // Tells work on other threads when this incarnation begins to end. A std::stop_callback on the token runs in the
  // actor's turn; it must be short and not throw.
  std::stop_token StopToken() { return cell_.rare().stop_tokens().Token(); }
  // Whether Context::Fail was called in this callback.
  bool failing() const { return cell_.failure_pending(); }
  // Subscribes to a stream: its items come to Handle(StreamItem<T>) until it ends, is cancelled, or this incarnation
  // ends (stream.h).
  template <typename T>
  StreamId AddStream(Stream<T> stream, StreamDemand demand = StreamDemand::kAutomatic);
  // No further item of the stream is handled, and its sink is told. Returns false if the stream has ended or never
  // existed.
  bool CancelStream(StreamId stream) { return cell_.rare().streams().Cancel(stream); }
  // Asks for `items` more items of a stream that was added with kOnRequest. Returns false if the stream has ended or
  // never existed.
  bool Request(StreamId stream, uint64_t items) { return cell_.rare().streams().Request(stream, items); }

  // Creates a child with the default options.
  template <typename B, typename... Args>
  Address<B> Spawn(Args... args) requires std::constructible_from<B, Args...> {
    return Spawn<B>(UsualOptions(), std::move(args)...);
  }

  // Calls back with the answer in a turn of this incarnation, or never if the incarnation ends first.
  template <typename R, typename F>
  void Then(Future<R> future, F callback) {
    std::move(future).ThenAnswer(internal::MakeAs<internal::Waiter<R>, Continuation<R, F>>(cell_, std::move(callback)));
  }

  // For coroutines: `co_await context.Sleep(...)` resumes after `duration`.
  internal::SleepAwaiter Sleep(Duration duration) const { return internal::SleepAwaiter(cell_.executor(), duration); }

  // For coroutines: `co_await context.Blocking(work)` gives what `work` returns, an absl::Status or StatusOr, from one
  // of the blocking threads. RunBlocking says the rest.
  template <typename Work>
  auto Blocking(Work work) {
    using R = internal::ResultIn<std::invoke_result_t<Work&>>;
    auto [future, reply] = MakeFuture<R>();
    RunBlocking(std::move(work), [reply = std::move(reply)](Outcome<R> outcome) mutable { reply(std::move(outcome)); });
    return std::move(future);
  }

  // Runs `work` on one of the blocking threads and calls back, as Then does, with what it returns: an absl::Status or
  // StatusOr. `work` must not touch the actor. If `work` takes a std::stop_token it is given StopToken(), so that it
  // can end early when the incarnation ends; nobody receives its result then. The outcome is kResourceExhausted, and
  // `work` has not run, if too much other work waits; it is kInternal if `work` throws.
  template <typename Work, typename F>
  void RunBlocking(Work work, F callback) {
    RunOnBlockingThread(WithStopToken(std::move(work)), std::move(callback), &Executor::RunBlocking);
  }
  // The same for bulk work that should yield to all other (ThreadExecutorOptions::background_threads).
  template <typename Work, typename F>
  void RunInBackground(Work work, F callback) {
    RunOnBlockingThread(WithStopToken(std::move(work)), std::move(callback), &Executor::RunInBackground);
  }

 private:
  static constexpr size_t kDefaultStashLimit = 1000;

  template <typename Work>
  auto WithStopToken(Work work) {
    if constexpr (std::invocable<Work&, std::stop_token>) {
      return [work = std::move(work), token = StopToken()]() mutable { return work(std::move(token)); };
    } else {
      return work;
    }
  }

  template <typename Work, typename F>
  void RunOnBlockingThread(Work work, F callback, internal::SubmitWork submit) {
    using T = std::invoke_result_t<Work&>;
    auto shared = std::make_shared<F>(std::move(callback));
    // Gives the callback away, so that it is destroyed in the actor's turn and not on the blocking thread.
    auto finish = [cell = self_cell(), incarnation = cell_.incarnation(), cause = internal::turn_mark.cause,
                   shared](T outcome) mutable {
      cell->PostToIncarnation(incarnation, [cause, shared = std::move(shared), outcome = std::move(outcome)]() mutable {
        const internal::CauseScope scope(cause);
        (*shared)(std::move(outcome));
      });
    };
    internal::RunBlockingThen(cell_.executor(), std::move(work), std::move(finish), submit);
  }

  // Null if the message in hand is not an M, if there is none, or if it has been stashed already.
  template <typename M>
  MessageEnvelope<M>* TakeInHand() {
    if (in_hand_ == nullptr || in_hand_->type() != typeid(M)) return nullptr;
    return static_cast<MessageEnvelope<M>*>(std::exchange(in_hand_, nullptr));
  }
  static absl::Status NotInHand() { return absl::FailedPreconditionError("only the message in hand can be stashed"); }
  template <typename M>
  absl::Status StashEnvelope(M message, Reply<ResultOf<M>> reply, const Envelope& in_hand) {
    static_assert(!std::is_same_v<M, Terminated> && !std::is_same_v<M, IdleTimeout>,
                  "a notice is for this incarnation and cannot be put aside for the next one");
    auto envelope = internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message), std::move(reply));
    envelope->deadline = in_hand.deadline;
    envelope->sender = in_hand.sender;
    size_t limit = kDefaultStashLimit;
    if constexpr (requires { A::kStashLimit; }) limit = A::kStashLimit;
    return cell_.rare().Stash(std::move(envelope), limit);
  }

  const std::shared_ptr<LocalCell>& self_cell() const { return cell_.self(); }

  void WatchCell(const std::shared_ptr<Cell>& cell) {
    cell_.rare().watches().Watch(cell, [](Terminated terminated) -> std::unique_ptr<Envelope> {
      return internal::MakeAs<Envelope, HandlerEnvelope<A, Terminated>>(std::move(terminated));
    });
  }

  template <typename M>
  static ActorTimerRef TimerFor(M message, Duration period, std::unique_ptr<CronClock> cron) {
    return ActorTimerRef(new ActorTimerOf<A, M>(std::move(message), period, std::move(cron)));
  }

  template <typename R, typename F>
  class Continuation final : public internal::AnswerInTurn<R> {
   public:
    Continuation(LocalCell& cell, F callback)
        : internal::AnswerInTurn<R>(cell.self()),
          incarnation_(static_cast<uint32_t>(cell.incarnation())),
          callback_(std::move(callback)) {}
    void Run(TurnCell& cell) override {
      static_cast<LocalCell&>(cell).RunInIncarnation(incarnation_, [this] {
        const internal::CauseScope scope(cause_);
        callback_(this->TakeOutcome());
      });
    }

   private:
    const uint32_t incarnation_;
    const uint32_t cause_ = internal::turn_mark.cause;
    F callback_;
  };

  LocalCell& cell_;
  // The message being handled; null outside the handler call that this context was made for.
  Envelope* in_hand_ = nullptr;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_ACTOR_CONTEXT_H_
