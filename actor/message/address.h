// The front door of actor/message: messages between actors, and the answers to them.
//
// Address is what users hold to reach an actor, on this node or on another. A Tell builds the message into a
// HandlerEnvelope, which knows the types of actor and message, and hands it to the Cell behind the address. In the
// actor's turn the envelope invokes the handler. An Ask also makes a FutureState with two ends: the asker keeps the
// Future, and the Reply travels in the envelope until the handler, or the actor at any later time, answers it.
//
// Read next: cell.h (the seam behind an address), envelope.h (messages and the forms of a handler), future.h (answers),
// task.h (handlers that wait), recipient.h and weak_address.h (addresses of other kinds).
#ifndef TROUPE_ACTOR_MESSAGE_ADDRESS_H_
#define TROUPE_ACTOR_MESSAGE_ADDRESS_H_

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/executor/executor.h"
#include "actor/message/await.h"
#include "actor/message/cell.h"
#include "actor/message/envelope.h"
#include "actor/message/future.h"
#include "actor/message/handler_envelope.h"
#include "actor/message/task.h"

namespace troupe {

inline constexpr Duration kDefaultAskTimeout = absl::Seconds(5);

// Appears in the compiler's error message and says there what is wrong.
template <typename A, typename M>
struct ActorHasNoHandlerForMessage {};
namespace internal {
template <typename M, typename... Args>
concept MadeFrom = std::constructible_from<M, Args...>;
// Whether M can be built from these arguments, where the first is not itself an M.
template <typename M, typename... Args>
inline constexpr bool kBuildsInPlace = std::is_constructible_v<M, Args...>;
template <typename M, typename First, typename... Rest>
inline constexpr bool kBuildsInPlace<M, First, Rest...> =
    !std::same_as<std::remove_cvref_t<First>, M> && std::is_constructible_v<M, First, Rest...>;

absl::Status AskedItself(const Cell& cell);

// The Ask of Address and Recipient: delivers the envelope that `wrap` makes for the reply.
template <typename M, typename Wrap>
Future<troupe::ResultOf<M>> AskCell(Cell& cell, Duration timeout, Wrap wrap) {
  const Instant deadline = cell.executor().DeadlineIn(timeout);
  auto [future, reply] = MakeFuture<troupe::ResultOf<M>>(cell.executor(), deadline);
  std::unique_ptr<Envelope> envelope = wrap(std::move(reply));
  envelope->deadline = deadline;
  if (coroutine_of == &cell && !envelope->control) [[unlikely]] {
    envelope->Fail(AskedItself(cell));
  } else {
    cell.Deliver(std::move(envelope));
  }
  return std::move(future);
}
}  // namespace internal

// Reaches an actor of type A. An address is a value that may be copied, sent and kept. It stays good across restarts of
// the actor, and keeps the actor's name plate (its Cell) alive but not the actor.
template <typename A>
class Address {
 public:
  Address() = default;
  explicit Address(std::shared_ptr<Cell> cell) : cell_(std::move(cell)) {}

  // Hands the message over without waiting for anything. Returns false if it was refused, because the mailbox is full
  // or the actor has terminated; the message is then counted as a dead letter.
  template <HandledBy<A> M>
  bool Tell(M message) const {
    return cell_->Deliver(internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message)));
  }

  // Hands the message over and returns the answer to come. The timeout covers the wait in the mailbox, the handler, and
  // the way back. When it runs out, the asker gets kDeadlineExceeded, and a message that is still in the mailbox will
  // not be handled. A coroutine that asks its own actor gets kFailedPrecondition at once, unless the actor is
  // re-entrant: the answer could only come after the coroutine has ended.
  template <HandledBy<A> M>
  Future<ResultOf<M>> Ask(M message, Duration timeout = kDefaultAskTimeout) const {
    return internal::AskCell<M>(*cell_, timeout, [&message](Reply<ResultOf<M>> reply) {
      return internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message), std::move(reply));
    });
  }
  // Asks with a message that is built from the arguments: `co_await greeter.Ask<Greet>("Cinema")`.
  template <HandledBy<A> M, typename... Args>
  Future<ResultOf<M>> Ask(Args&&... args) const requires internal::kBuildsInPlace<M, Args...> {
    return Ask(M(std::forward<Args>(args)...));
  }
  template <HandledBy<A> M, typename... Args>
  Future<ResultOf<M>> AskWithin(Duration timeout, Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return Ask(M(std::forward<Args>(args)...), timeout);
  }

  // For coroutines: `absl::Status told = co_await address.TellWait<Count>(1)`. Tells a message that is built from the
  // arguments, at the price of a Tell when there is room. When there is none, the coroutine waits until half the
  // mailbox is empty, whatever the mailbox's policy; coroutines that have waited longest come first. After 64 tells in
  // a row the coroutine waits until other actors have had a turn, even if there is room. When the timeout runs out, the
  // message is delivered as by Tell, so that the policy decides. If it was not delivered, the status is
  // kDeadlineExceeded (there was no room), kUnavailable (the actor has terminated or cannot be reached) or
  // kFailedPrecondition (the full mailbox is that of the waiting actor itself, which is not re-entrant). A tell to an
  // actor on another node does not wait for room, since its mailbox cannot be seen from here.
  template <HandledBy<A> M, typename... Args>
  [[gnu::always_inline]] internal::RoomAwaiter TellWait(Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return TellWithin<M>(kDefaultAskTimeout, std::forward<Args>(args)...);
  }
  template <HandledBy<A> M, typename... Args>
  [[gnu::always_inline]] internal::RoomAwaiter TellWithin(
      Duration timeout, Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return internal::RoomAwaiter(
        cell_, internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(M(std::forward<Args>(args)...)), timeout);
  }

  // Passes a question on: this actor will answer the original asker, within the deadline that the asker set. If the
  // reply belongs to a Tell, forwarding it is a Tell. Returns false if the message was refused; the asker then has the
  // error.
  template <HandledBy<A> M>
  bool Forward(M message, Reply<ResultOf<M>> reply) const {
    const Instant deadline = reply.deadline();
    auto envelope = internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message), std::move(reply));
    envelope->deadline = deadline;
    return cell_->Deliver(std::move(envelope));
  }

  // These overloads turn a message that A does not handle into a compiler error of one line.
  template <NotHandledBy<A> M, typename... Rest>
  ActorHasNoHandlerForMessage<A, M> Tell(M message, Rest... rest) const = delete;
  template <NotHandledBy<A> M, typename... Rest>
  ActorHasNoHandlerForMessage<A, M> Ask(M message, Rest... rest) const = delete;
  template <NotHandledBy<A> M, typename... Args>
  ActorHasNoHandlerForMessage<A, M> Ask(Args&&... args) const requires internal::kBuildsInPlace<M, Args...>
  = delete;
  template <NotHandledBy<A> M, typename... Args>
  ActorHasNoHandlerForMessage<A, M> AskWithin(Duration timeout, Args&&... args) const = delete;
  template <NotHandledBy<A> M, typename... Args>
  ActorHasNoHandlerForMessage<A, M> TellWait(Args&&... args) const = delete;
  template <NotHandledBy<A> M, typename... Args>
  ActorHasNoHandlerForMessage<A, M> TellWithin(Duration timeout, Args&&... args) const = delete;
  template <NotHandledBy<A> M, typename... Rest>
  ActorHasNoHandlerForMessage<A, M> Forward(M message, Rest... rest) const = delete;

  void Stop() const { cell_->Stop(); }

  bool alive() const { return cell_ != nullptr && cell_->alive(); }
  ActorId id() const { return cell_->id(); }
  std::string label() const { return cell_->label(); }
  const std::shared_ptr<Cell>& cell() const { return cell_; }
  explicit operator bool() const { return cell_ != nullptr; }
  friend bool operator==(const Address& a, const Address& b) { return a.cell_ == b.cell_; }

 private:
  std::shared_ptr<Cell> cell_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_ADDRESS_H_
