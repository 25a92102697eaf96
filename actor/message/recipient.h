// Recipient: any actor that handles an M, on this node or another, without the actor's type.
#ifndef TROUPE_ACTOR_MESSAGE_RECIPIENT_H_
#define TROUPE_ACTOR_MESSAGE_RECIPIENT_H_

#include <memory>
#include <string>
#include <utility>

#include "actor/message/address.h"

namespace troupe {

//   std::vector<troupe::Recipient<OrderPlaced>> interested = {billing, shipping};   // addresses of different types
//   for (const auto& recipient : interested) recipient.Tell(order);
//
// A Recipient is a value, larger than an Address by one pointer, with the same cost and guarantees for each message.
// Like an Address it keeps the actor's name plate alive but not the actor.
template <typename M>
class Recipient {
 public:
  Recipient() = default;
  template <Handles<M> A>
  Recipient(const Address<A>& address)  // NOLINT: implicit, since it names the same actor
      : cell_(address.cell()), wrap_(&Wrap<A>) {}
  template <internal::NoHandler<M> A>
  Recipient(const Address<A>& address, ActorHasNoHandlerForMessage<A, M> = {}) = delete;

  // Tell, Ask and the others do what the functions of the same name in Address do.
  bool Tell(M message) const { return cell_->Deliver(wrap_(std::move(message), Reply<ResultOf<M>>())); }
  // Like Tell, but also returns false if the mailbox was full, whatever its policy: a message was lost then, either
  // this one or an older one.
  bool TellSeeingRoom(M message) const {
    std::unique_ptr<Envelope> envelope = wrap_(std::move(message), Reply<ResultOf<M>>());
    const Cell::Offered offered = cell_->Offer(envelope);
    if (offered == Cell::Offered::kFull) cell_->Deliver(std::move(envelope));
    return offered == Cell::Offered::kTaken;
  }
  Future<ResultOf<M>> Ask(M message, Duration timeout = kDefaultAskTimeout) const {
    return internal::AskCell<M>(*cell_, timeout, [this, &message](Reply<ResultOf<M>> reply) {
      return wrap_(std::move(message), std::move(reply));
    });
  }
  // Asks with a message that is built from the arguments.
  template <typename... Args>
  Future<ResultOf<M>> AskWithin(Duration timeout, Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return Ask(M(std::forward<Args>(args)...), timeout);
  }
  template <typename... Args>
  internal::RoomAwaiter TellWait(Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return TellWithin(kDefaultAskTimeout, std::forward<Args>(args)...);
  }
  template <typename... Args>
  internal::RoomAwaiter TellWithin(Duration timeout, Args&&... args) const requires internal::MadeFrom<M, Args...> {
    return internal::RoomAwaiter(cell_, wrap_(M(std::forward<Args>(args)...), Reply<ResultOf<M>>()), timeout);
  }
  bool Forward(M message, Reply<ResultOf<M>> reply) const {
    const Instant deadline = reply.deadline();
    std::unique_ptr<Envelope> envelope = wrap_(std::move(message), std::move(reply));
    envelope->deadline = deadline;
    return cell_->Deliver(std::move(envelope));
  }
  // The envelope of a Tell, for a part of the runtime that offers it to cell() itself.
  std::unique_ptr<Envelope> MakeEnvelope(M message) const { return wrap_(std::move(message), Reply<ResultOf<M>>()); }

  bool alive() const { return cell_ != nullptr && cell_->alive(); }
  ActorId id() const { return cell_->id(); }
  std::string label() const { return cell_->label(); }
  const std::shared_ptr<Cell>& cell() const { return cell_; }
  explicit operator bool() const { return cell_ != nullptr; }
  friend bool operator==(const Recipient& a, const Recipient& b) { return a.cell_ == b.cell_; }

 private:
  using WrapFunction = std::unique_ptr<Envelope> (*)(M&& message, Reply<ResultOf<M>>&& reply);

  template <typename A>
  static std::unique_ptr<Envelope> Wrap(M&& message, Reply<ResultOf<M>>&& reply) {
    return internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message), std::move(reply));
  }

  std::shared_ptr<Cell> cell_;
  WrapFunction wrap_ = nullptr;  // the function for the actor's type
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_RECIPIENT_H_
