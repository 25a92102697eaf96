// The topic bus of release 0.1, which is an actor. New code uses actor/patterns/topic_bus.h, whose bus is a value.
//
//   using OrderBus = troupe::TopicBus<Order>;
//   Address<OrderBus> bus = system.Spawn<OrderBus>();
//   bus.Ask(OrderBus::Subscribe("orders.*.created", auditor));    // auditor handles Published<Order>
//   bus.Tell(OrderBus::Publish{"orders.eu.created", order});
//
// The inline namespace lets one program link both buses. One source file can include only one of the two headers.
#ifndef TROUPE_ACTOR_COMPAT_ACTOR_TOPIC_BUS_H_
#define TROUPE_ACTOR_COMPAT_ACTOR_TOPIC_BUS_H_

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "actor/patterns/subscriptions.h"
#include "actor/patterns/topic_pattern.h"

namespace troupe {
inline namespace v0_1 {

// What a subscriber handles. All subscribers share one message.
template <typename M>
struct Published {
  std::string topic;
  std::shared_ptr<const M> message;
};

//   Ordering: each subscriber gets the messages of one publisher in order.
//   Limits:   those of the bus's and the subscribers' mailboxes. A slow subscriber delays nobody.
//   Lifetime: subscribers that terminate are removed.
template <typename M>
class TopicBus : public Actor<TopicBus<M>> {
 public:
  using Context = typename Actor<TopicBus<M>>::Context;

  // Idempotent. A message that matches several patterns is delivered once. kInvalidArgument: the pattern is invalid.
  struct Subscribe {
    using Result = void;
    std::string pattern;
    Recipient<Published<M>> subscriber;
  };

  // kNotFound: there is no such subscription.
  struct Unsubscribe {
    using Result = void;
    std::string pattern;
    Recipient<Published<M>> subscriber;
  };

  // The result counts the subscribers whose mailbox was not full. kInvalidArgument: the topic is invalid.
  struct Publish {
    using Result = size_t;
    std::string topic;
    M message;
  };

  struct GetStats {
    using Result = TopicBusStats;
  };

  absl::Status Handle(Subscribe request, Context& context) {
    absl::Status added = subscriptions_.Add(request.pattern, request.subscriber);
    if (added.ok()) context.Watch(request.subscriber);
    return added;
  }

  absl::Status Handle(Unsubscribe request, Context& context) {
    absl::Status removed = subscriptions_.Remove(request.pattern, request.subscriber.id());
    if (removed.ok() && !subscriptions_.Has(request.subscriber.id())) context.Unwatch(request.subscriber);
    return removed;
  }

  absl::StatusOr<size_t> Handle(Publish request, Context&) {
    if (absl::Status valid = ValidateTopic(request.topic); !valid.ok()) {
      ++counts_.malformed;
      return valid;
    }
    const auto subscribers = subscriptions_.AudienceOf(request.topic);
    const auto message = std::make_shared<const M>(std::move(request.message));
    size_t delivered = 0;
    for (const auto& subscriber : subscribers) {
      if (subscriber.TellSeeingRoom(Published<M>{request.topic, message})) ++delivered;
    }
    ++counts_.published;
    if (subscribers.empty()) ++counts_.unheard;
    counts_.delivered += delivered;
    counts_.dropped += subscribers.size() - delivered;
    return delivered;
  }

  void Handle(Terminated terminated, Context&) { subscriptions_.RemoveAll(terminated.id); }

  TopicBusStats Handle(GetStats, Context&) {
    TopicBusStats stats = subscriptions_.Stats();
    counts_.AddTo(stats);
    return stats;
  }

 private:
  internal::Subscriptions<Recipient<Published<M>>> subscriptions_;
  internal::PublisherCounts counts_;
};

}  // namespace v0_1
}  // namespace troupe

#endif  // TROUPE_ACTOR_COMPAT_ACTOR_TOPIC_BUS_H_
