// A topic bus for messages of one type: publishers name a topic, subscribers give a pattern over topics
// (topic_pattern.h).
//
//   troupe::TopicBus<Order> orders(system);                  // a value; all copies are the same bus
//   orders.Subscribe("orders.*.created", auditor);           // auditor handles Published<Order>
//   orders.Publish("orders.eu.created", order);              // in an actor's turn, or on any other thread
//
// A publisher tells the subscribers itself, so a publication costs what its tells cost. It finds them in its
// snapshot of the subscriptions (subscriptions.h). Only the first publication to a topic, and the first after a change
// of the subscriptions, takes a lock and matches patterns, which costs a microsecond or two.
#ifndef TROUPE_ACTOR_PATTERNS_TOPIC_BUS_H_
#define TROUPE_ACTOR_PATTERNS_TOPIC_BUS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "actor/patterns/published.h"
#include "actor/patterns/subscriptions.h"
#include "actor/patterns/waiting_publish.h"

namespace troupe {

//   Threads:  any thread may Subscribe and Unsubscribe. One thread at a time may Publish by the same copy of the bus,
//             so each publisher has a copy of its own.
//   Ordering: the messages of one publisher reach each subscriber in the order in which they were published. Those of
//             two publishers may come in any order, even if one answers the other. A Publish that begins after a
//             Subscribe or Unsubscribe has returned knows of it; one that runs at the same time may or may not.
//   Limits:   any number of subscribers. Messages wait in their mailboxes; a full one treats them by its policy, and
//             each lost message is counted and becomes a dead letter. A slow subscriber holds up only
//             a publisher that chooses to wait.
//   Lifetime: subscribers that terminate are removed. The bus ends with its last copy, or with the system. A publisher
//             may keep the name plates of former subscribers (weak_address.h) until it publishes again.
template <typename M>
class TopicBus {
 public:
  using Subscriber = Recipient<Published<M>>;

  explicit TopicBus(ActorSystem& system) : state_(std::make_shared<State>()) {
    state_->keeper = system.Spawn<Keeper>(std::weak_ptr<State>(state_));
  }
  TopicBus(const TopicBus& other) : state_(other.state_) {}
  TopicBus(TopicBus&&) noexcept = default;
  TopicBus& operator=(TopicBus other) noexcept {
    std::swap(state_, other.state_);
    std::swap(publisher_, other.publisher_);
    return *this;
  }

  // From now on the subscriber gets each message whose topic matches, once, even if several of its patterns match.
  // Subscribing with a pattern twice is like subscribing once. Fails with kInvalidArgument if the pattern is invalid.
  absl::Status Subscribe(std::string_view pattern, const Subscriber& subscriber) const {
    return Add(pattern, {subscriber, {}});
  }
  // Like Subscribe, for an actor that also handles Published<std::vector<M>>, and gets each PublishBatch as one such
  // message. The actor's latest subscription decides this for all its patterns.
  template <typename A>
  absl::Status SubscribeToBatches(std::string_view pattern, const Address<A>& subscriber) const {
    return Add(pattern, {subscriber, subscriber});
  }
  // Removes one pattern of a subscriber. Fails with kNotFound if the subscriber did not have it.
  absl::Status Unsubscribe(std::string_view pattern, const Subscriber& subscriber) const {
    const absl::Status done = state_->subscriptions.Remove(pattern, subscriber.id());
    if (done.ok()) state_->keeper.Tell(Changed{subscriber});
    return done;
  }

  // Tells all subscribers of the topic. Returns the number of those whose mailboxes had room. Fails with
  // kInvalidArgument if the topic is invalid, and with kFailedPrecondition within another Publish of an M: a hook that
  // publishes dead letters would otherwise never end once its own subscriber is full. The topic may lie in the message.
  absl::StatusOr<size_t> Publish(std::string_view topic, M&& message) {
    return publisher().Publish(topic, std::move(message));
  }
  absl::StatusOr<size_t> Publish(std::string_view topic, const M& message) { return Publish(topic, M(message)); }

  // Publishes the messages in order. They take one place in the mailbox of a subscriber to batches, which gets all or
  // none. Other subscribers get them singly, so M must be copyable. Returns the number of subscribers that had space
  // for all, or 0 for an empty batch. Fails as Publish does.
  absl::StatusOr<size_t> PublishBatch(std::string_view topic, std::vector<M> messages) {
    return publisher().PublishBatch(topic, std::move(messages));
  }

  // Like Publish, but retries each full mailbox when it is half empty, and at the deadline. One that is still full then
  // applies its overflow policy, and the result is kDeadlineExceeded. The other subscribers get the message at once.
  // Await the result before publishing again, or later messages may overtake this one. Dropping it cancels nothing.
  Future<size_t> PublishWithin(Duration timeout, std::string_view topic, M&& message) {
    auto [result, reply] = MakeFuture<size_t>();
    const auto waiting = std::make_shared<internal::WaitingPublish>(
        std::move(reply), [state = state_](size_t delivered, size_t dropped) {
          state->subscriptions.CountDeliveries(delivered, dropped);
        });
    const absl::Status begun = publisher().PublishWithin(timeout, topic, std::move(message), *waiting);
    return begun.ok() ? std::move(result) : ResolvedFuture<size_t>(begun);
  }
  Future<size_t> PublishWithin(Duration timeout, std::string_view topic, const M& message) {
    return PublishWithin(timeout, topic, M(message));
  }

  TopicBusStats Stats() const { return state_->subscriptions.Stats(); }

 private:
  struct BusSubscriber {
    ActorId id() const { return single.id(); }
    bool operator==(const BusSubscriber&) const = default;

    Subscriber single;
    Recipient<Published<std::vector<M>>> batches;  // empty unless it has subscribed to batches
  };
  struct Changed {
    static constexpr bool kControl = true;  // there are at most as many as there were changes of the subscriptions
    Subscriber subscriber;
  };
  class Keeper;

  struct State {
    ~State() { keeper.Stop(); }
    internal::Subscriptions<BusSubscriber> subscriptions;
    Address<Keeper> keeper;
  };

  // Removes the subscribers that terminate.
  class Keeper : public Actor<Keeper> {
   public:
    using Context = ActorContext<Keeper>;

    explicit Keeper(std::weak_ptr<State> state) : state_(std::move(state)) {}
    // Looks at the subscriptions as they are now, since changes by several threads may come here in another order.
    void Handle(Changed changed, Context& context) {
      const std::shared_ptr<State> state = state_.lock();
      if (state == nullptr) return;
      if (state->subscriptions.Has(changed.subscriber.id())) {
        // If the subscriber has terminated already, the notice comes at once.
        context.Watch(changed.subscriber);
      } else {
        context.Unwatch(changed.subscriber);
      }
    }
    void Handle(Terminated terminated, Context&) {
      if (std::shared_ptr<State> state = state_.lock()) state->subscriptions.RemoveAll(terminated.id);
    }

   private:
    const std::weak_ptr<State> state_;
  };

  // Publishes for one copy of the bus.
  class Publisher {
   public:
    explicit Publisher(internal::Subscriptions<BusSubscriber>& subscriptions)
        : subscriptions_(subscriptions), snapshot_(subscriptions) {
      subscriptions_.Enter(counts_);
    }
    ~Publisher() { subscriptions_.Leave(counts_); }

    [[gnu::flatten]] absl::StatusOr<size_t> Publish(std::string_view topic, M&& message) {
      return ToAudience(topic, 1, [&](const auto& audience) {
        auto* const shared = Share(topic, audience, std::move(message));
        size_t delivered = 0;
        for (const BusSubscriber& subscriber : audience.subscribers) {
          if (subscriber.single.TellSeeingRoom(Published<M>(shared))) ++delivered;
        }
        Count(delivered, audience.subscribers.size());
        return delivered;
      });
    }

    absl::StatusOr<size_t> PublishBatch(std::string_view topic, std::vector<M> messages) {
      const size_t size = messages.size();
      return ToAudience(topic, size, [&](const auto& audience) {
        const Published<std::vector<M>> batch(topic, std::move(messages));
        std::vector<Published<M>> singles;  // made for the first subscriber that needs them
        size_t complete = 0;
        for (const BusSubscriber& subscriber : audience.subscribers) {
          size_t delivered = 0;
          if (subscriber.batches) {
            if (subscriber.batches.TellSeeingRoom(batch)) delivered = size;
          } else {
            while (singles.size() < size) singles.emplace_back(topic, (*batch)[singles.size()]);
            for (const Published<M>& single : singles) delivered += subscriber.single.TellSeeingRoom(single) ? 1 : 0;
          }
          Count(delivered, size);
          if (delivered == size) ++complete;
        }
        return complete;
      });
    }

    absl::Status PublishWithin(Duration timeout, std::string_view topic, M&& message,
                               internal::WaitingPublish& waiting) {
      const absl::StatusOr<size_t> sent = ToAudience(topic, 1, [&](const auto& audience) {
        auto* const shared = Share(topic, audience, std::move(message));
        for (const BusSubscriber& subscriber : audience.subscribers) {
          const Subscriber& to = subscriber.single;
          waiting.Send(to.cell(), to.MakeEnvelope(Published<M>(shared)), to.cell()->executor().DeadlineIn(timeout));
        }
        return audience.subscribers.size();
      });
      return sent.status();
    }

   private:
    // Counts the publications, and calls `send` if there is something to deliver.
    absl::StatusOr<size_t> ToAudience(std::string_view topic, size_t publications, auto send) {
      if (std::exchange(publishing_, true)) return absl::FailedPreconditionError("Publish was called within Publish");
      const absl::Cleanup done = [] { publishing_ = false; };
      const auto* const audience = snapshot_.AudienceOf(topic);
      if (audience == nullptr) {
        counts_.Add(counts_.malformed, publications);
        return ValidateTopic(topic);
      }
      counts_.Add(counts_.published, publications);
      if (audience->subscribers.empty() || publications == 0) {
        counts_.Add(counts_.unheard, publications);
        return 0;
      }
      return send(*audience);
    }
    // The result has one owner for each subscriber.
    static typename Published<M>::Shared* Share(std::string_view topic, const auto& audience, M&& message) {
      const auto owners = static_cast<uint32_t>(audience.subscribers.size());
      return new typename Published<M>::Shared(topic, audience.long_topic, std::move(message), owners);
    }
    void Count(size_t delivered, size_t sent) {
      counts_.Add(counts_.delivered, delivered);
      if (delivered != sent) counts_.Add(counts_.dropped, sent - delivered);
    }

    static inline constinit thread_local bool publishing_ = false;
    internal::Subscriptions<BusSubscriber>& subscriptions_;
    internal::PublisherCounts counts_;
    internal::Snapshot<BusSubscriber> snapshot_;
  };

  absl::Status Add(std::string_view pattern, const BusSubscriber& subscriber) const {
    const absl::Status done = state_->subscriptions.Add(pattern, subscriber);
    if (done.ok()) state_->keeper.Tell(Changed{subscriber.single});
    return done;
  }
  Publisher& publisher() {
    if (publisher_ == nullptr) publisher_ = std::make_unique<Publisher>(state_->subscriptions);
    return *publisher_;
  }

  std::shared_ptr<State> state_;
  std::unique_ptr<Publisher> publisher_;  // null until this copy publishes
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_PATTERNS_TOPIC_BUS_H_
