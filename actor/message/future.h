// One answer that is still to come: an Ask gives the asker a Future and the asked actor a Reply.
#ifndef TROUPE_ACTOR_MESSAGE_FUTURE_H_
#define TROUPE_ACTOR_MESSAGE_FUTURE_H_

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/executor/turn.h"
#include "actor/message/future_state.h"

namespace troupe {

namespace internal {

template <typename R>
class FutureAwaiter;

}  // namespace internal

// The asker's end of an answer. A Future always ends in an Outcome, at the latest at the deadline of the ask. Dropping
// it drops the answer.
template <typename R>
class [[nodiscard]] Future {
 public:
  explicit Future(internal::FutureRef<R> state) : state_(std::move(state)) {}

  // Blocks this thread until the outcome is there. Must not be called in an actor's turn (checked), unless the actor is
  // pinned to a thread of its own (dispatch.h). An answer cannot come in a client's callback, or in a process that was
  // forked after the ask, so there the wait fails at once with kUnknown.
  Outcome<R> Wait() && {
    internal::CheckMayWait();
    return state_->Wait();
  }

  // Calls back once with the outcome: on the thread that brings it, or at once on this thread if it is there already.
  // The callback must not block or Wait; an exception that it throws is logged. Inside an actor use Context::Then,
  // which calls back in the actor's own turn.
  template <typename F>
  void Then(F callback) && {
    state_->Then(internal::MakeAs<internal::Waiter<R>, internal::WaiterOf<R, F>>(std::move(callback)));
  }
  // For coroutines of an actor: `co_await std::move(future)` gives the outcome, in a turn of the current incarnation.
  internal::FutureAwaiter<R> operator co_await() &&;
  // Called by Context::Then.
  void ThenAnswer(std::unique_ptr<internal::Waiter<R>> waiter) && { state_->Then(std::move(waiter)); }

 private:
  internal::FutureRef<R> state_;
};

// The asked actor's end of an answer. Answer it once, in the handler or at any later time, from any thread. If it is
// destroyed unanswered, the asker gets kUnknown, since the actor may have done what it was asked (kUnavailable is for
// messages that were never handled). An answer after the deadline goes nowhere, and so does any answer to a Tell.
template <typename R>
class Reply {
 public:
  Reply() = default;
  explicit Reply(internal::FutureRef<R> state) : state_(std::move(state)) {}
  Reply(Reply&& other) noexcept = default;
  Reply& operator=(Reply&& other) noexcept {
    if (this != &other) {
      Abandon();
      state_ = std::move(other.state_);
    }
    return *this;
  }
  ~Reply() {
    if (state_) [[unlikely]] {
      Abandon();
    }
  }

  // Whether this Reply can still answer an Ask: false for a Tell, and after the answer.
  bool asked() const { return static_cast<bool>(state_); }
  // Whether the asker still waits: there is no answer yet, and the deadline has not passed.
  bool awaited() const { return state_ && !state_->resolved(); }
  // The time at which the asker stops waiting; Never for a Tell and after the answer.
  Instant deadline() const { return state_ ? state_->deadline() : Instant::Never(); }

  // For the envelope, which keeps a reference to the state while the handler has a second Reply to it.
  const internal::FutureRef<R>& state() const { return state_; }
  internal::FutureRef<R> TakeState() { return std::move(state_); }

  void operator()(Outcome<R> outcome) {
    if (state_) std::exchange(state_, internal::FutureRef<R>())->Resolve(std::move(outcome));
  }

 private:
  [[gnu::noinline]] void Abandon() {
    if (state_) std::exchange(state_, internal::FutureRef<R>())->Abandon();
  }

  internal::FutureRef<R> state_;
};

// Makes both ends of one answer. At the deadline the asker gets kDeadlineExceeded.
template <typename R>
std::pair<Future<R>, Reply<R>> MakeFuture(Executor& executor, Instant deadline) {
  auto* state = new internal::FutureState<R>(/*refs=*/2);
  state->SetDeadline(executor, deadline);
  return {Future<R>(internal::FutureRef<R>(state)), Reply<R>(internal::FutureRef<R>(state))};
}

// Makes both ends of one answer without a deadline. The holder of the Reply must see to it that the Future ends.
template <typename R>
std::pair<Future<R>, Reply<R>> MakeFuture() {
  auto* state = new internal::FutureState<R>(/*refs=*/2);
  return {Future<R>(internal::FutureRef<R>(state)), Reply<R>(internal::FutureRef<R>(state))};
}

// Makes a future that has its outcome already.
template <typename R>
Future<R> ResolvedFuture(Outcome<R> outcome) {
  internal::FutureRef<R> state(new internal::FutureState<R>());
  state->Resolve(std::move(outcome));
  return Future<R>(std::move(state));
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_FUTURE_H_
