// The topic bus under the deterministic executor.
#include "actor/patterns/topic_bus.h"

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/testing/test_actors.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using testing::TestSystem;

struct Order {
  int number = 0;
};
using Bus = TopicBus<Order>;

struct Quit {};
struct Fall {};
class Auditor : public Actor<Auditor> {
 public:
  explicit Auditor(std::vector<std::string>* heard) : heard_(heard) {}
  void Handle(Published<Order> published, Context&) {
    heard_->push_back(absl::StrCat(published.topic(), " ", published->number));
  }
  void Handle(Published<std::vector<Order>> batch, Context&) {
    heard_->push_back(batch.topic());
    for (const Order& order : *batch) absl::StrAppend(&heard_->back(), " ", order.number);
  }
  void Handle(Quit, Context& context) { context.Stop(); }
  void Handle(Fall, Context& context) { context.Fail(absl::InternalError("fell")); }

 private:
  std::vector<std::string>* heard_;
};

class TopicBusTest : public ::testing::Test {
 protected:
  Address<Auditor> SpawnAuditor(std::vector<std::string>* heard) { return test_.system.Spawn<Auditor>(heard); }
  absl::Status Subscribe(std::string_view pattern, const Address<Auditor>& auditor) {
    absl::Status done = bus_.Subscribe(pattern, auditor);
    test_.Settle();
    return done;
  }
  // Returns the number of subscribers that had room for it.
  size_t Publish(std::string_view topic, int number) {
    const absl::StatusOr<size_t> delivered = bus_.Publish(topic, Order{number});
    test_.Settle();
    return delivered.value_or(SIZE_MAX);
  }

  // The messages that the bus's own actor has handled.
  uint64_t HandledByBus() {
    uint64_t handled = 0;
    for (const ActorInfo& actor : test_.system.List()) {
      if (actor.type.find("Keeper") != std::string::npos) handled += actor.handled;
    }
    return handled;
  }

  TestSystem test_;
  Bus bus_{test_.system};
  std::vector<std::string> heard_;
};

TEST_F(TopicBusTest, ExactAndPatternSubscribersBothGetAMessage) {
  std::vector<std::string> by_pattern;
  ASSERT_TRUE(Subscribe("orders.eu.created", SpawnAuditor(&heard_)).ok());
  ASSERT_TRUE(Subscribe("orders.*.created", SpawnAuditor(&by_pattern)).ok());
  Publish("orders.eu.created", 1);
  Publish("orders.us.created", 2);
  EXPECT_THAT(heard_, ElementsAre("orders.eu.created 1"));
  EXPECT_THAT(by_pattern, ElementsAre("orders.eu.created 1", "orders.us.created 2"));
}

TEST_F(TopicBusTest, ASubscriberGetsAMessageOnceHoweverManyPatternsMatch) {
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  for (const char* pattern : {"orders.eu", "orders.*", "orders.#", "#", "#"}) {
    ASSERT_TRUE(Subscribe(pattern, auditor).ok());
  }
  Publish("orders.eu", 1);
  EXPECT_THAT(heard_, ElementsAre("orders.eu 1"));
  EXPECT_EQ(bus_.Stats().subscriptions, 4u);
  EXPECT_EQ(bus_.Stats().subscribers, 1u);
}

TEST_F(TopicBusTest, AThousandSubscribersAllGetIt) {
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(Subscribe("orders.#", SpawnAuditor(&heard_)).ok());
  EXPECT_EQ(Publish("orders.eu", 1), 1000u);
  EXPECT_EQ(heard_.size(), 1000u);
}

TEST_F(TopicBusTest, OnePublishersOrderHolds) {
  ASSERT_TRUE(Subscribe("#", SpawnAuditor(&heard_)).ok());
  for (int i = 1; i <= 3; ++i) ASSERT_TRUE(bus_.Publish("orders", Order{i}).ok());
  test_.Settle();
  EXPECT_THAT(heard_, ElementsAre("orders 1", "orders 2", "orders 3"));
}

TEST_F(TopicBusTest, UnsubscribeTakesBackOnePatternOnly) {
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  ASSERT_TRUE(Subscribe("orders.eu", auditor).ok());
  ASSERT_TRUE(Subscribe("bills.eu", auditor).ok());
  EXPECT_TRUE(bus_.Unsubscribe("orders.eu", auditor).ok());
  EXPECT_TRUE(absl::IsNotFound(bus_.Unsubscribe("orders.eu", auditor)));
  Publish("orders.eu", 1);
  Publish("bills.eu", 2);
  EXPECT_THAT(heard_, ElementsAre("bills.eu 2"));
  EXPECT_TRUE(bus_.Unsubscribe("bills.eu", auditor).ok());
  EXPECT_EQ(bus_.Stats().subscribers, 0u);
}

TEST_F(TopicBusTest, ASubscriberThatTerminatesIsRemovedWithAllItsPatterns) {
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  ASSERT_TRUE(Subscribe("orders.#", auditor).ok());
  ASSERT_TRUE(Subscribe("bills.#", auditor).ok());
  auditor.Tell(Quit{});
  test_.Settle();
  EXPECT_EQ(bus_.Stats().subscribers, 0u);
  EXPECT_EQ(bus_.Stats().subscriptions, 0u);
  Publish("orders.eu", 1);
  EXPECT_EQ(bus_.Stats().unheard, 1u);
  EXPECT_EQ(bus_.Stats().dropped, 0u);
}

TEST_F(TopicBusTest, WhoHasNoPatternLeftIsNotWatchedAnyMore) {
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  ASSERT_TRUE(Subscribe("orders.#", auditor).ok());
  ASSERT_TRUE(bus_.Unsubscribe("orders.#", auditor).ok());
  test_.Settle();
  const uint64_t handled = HandledByBus();
  auditor.Tell(Quit{});
  test_.Settle();
  EXPECT_EQ(HandledByBus(), handled) << "no notice of its end";
}

TEST_F(TopicBusTest, OneThatHadTerminatedBeforeIsRemovedToo) {
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  auditor.Tell(Quit{});
  test_.Settle();
  ASSERT_TRUE(Subscribe("orders.#", auditor).ok());
  test_.Settle();
  EXPECT_EQ(bus_.Stats().subscribers, 0u);
}

TEST_F(TopicBusTest, WhatAFullMailboxRefusesIsCountedAndHoldsUpNobody) {
  std::vector<std::string> slow_heard;
  Address<Auditor> slow = test_.system.Spawn<Auditor>(
      SpawnOptions{.mailbox_capacity = 2, .restart_backoff = {.initial = absl::Hours(1)}}, &slow_heard);
  ASSERT_TRUE(Subscribe("orders", slow).ok());
  ASSERT_TRUE(Subscribe("orders", SpawnAuditor(&heard_)).ok());
  slow.Tell(Fall{});  // its mailbox is not read until the backoff ends
  test_.Settle();
  for (int i = 1; i <= 5; ++i) Publish("orders", i);
  EXPECT_EQ(heard_.size(), 5u);
  EXPECT_THAT(slow_heard, IsEmpty());
  EXPECT_EQ(bus_.Stats().delivered, 7u);
  EXPECT_EQ(bus_.Stats().dropped, 3u);
  EXPECT_EQ(test_.system.stats().dead_letters, 3u);
}

TEST_F(TopicBusTest, WhatIsLostIsCountedWhateverTheMailboxesPolicy) {
  uint64_t dropped = 0;
  for (Overflow overflow : {Overflow::kReject, Overflow::kDropNewest, Overflow::kDropOldest}) {
    std::vector<std::string> heard;
    Address<Auditor> paused =
        test_.system.Spawn<Auditor>(SpawnOptions{.mailbox_capacity = 1, .overflow = overflow}, &heard);
    ASSERT_TRUE(Subscribe("orders", paused).ok());
    test_.Settle();
    test_.Pause(paused);
    const TopicBusStats before = bus_.Stats();
    size_t had_room = 0;
    for (int i = 1; i <= 5; ++i) had_room += *bus_.Publish("orders", Order{i});
    EXPECT_EQ(had_room, 1u);
    EXPECT_EQ(bus_.Stats().delivered - before.delivered, 1u);
    EXPECT_EQ(bus_.Stats().dropped - before.dropped, 4u);
    dropped += 4;
    EXPECT_EQ(test_.system.stats().dead_letters, dropped);
    test_.Resume(paused);
    test_.Settle();
    EXPECT_THAT(heard, ElementsAre(overflow == Overflow::kDropOldest ? "orders 5" : "orders 1"));
    ASSERT_TRUE(bus_.Unsubscribe("orders", paused).ok());
  }
}

TEST_F(TopicBusTest, AMessageToOneSubscriberIsToldToItsAddressAndNoOtherHearsIt) {
  std::vector<std::string> others_heard;
  Address<Auditor> one = SpawnAuditor(&heard_);
  ASSERT_TRUE(Subscribe("orders.#", one).ok());
  ASSERT_TRUE(Subscribe("orders.#", SpawnAuditor(&others_heard)).ok());
  Publish("orders.eu", 1);
  one.Tell(Published<Order>("orders.eu", Order{2}));
  test_.Settle();
  EXPECT_THAT(heard_, ElementsAre("orders.eu 1", "orders.eu 2"));
  EXPECT_THAT(others_heard, ElementsAre("orders.eu 1"));
  EXPECT_EQ(bus_.Stats().published, 1u);
}

TEST_F(TopicBusTest, UnsubscribeTakesTheRecipientThatSubscribeTook) {
  const Recipient<Published<Order>> subscriber = SpawnAuditor(&heard_);
  ASSERT_TRUE(bus_.Subscribe("orders.#", subscriber).ok());
  EXPECT_TRUE(bus_.Unsubscribe("orders.#", subscriber).ok());
  EXPECT_EQ(bus_.Stats().subscribers, 0u);
}

TEST_F(TopicBusTest, MalformedTopicsAndPatternsAreAnAnswer) {
  EXPECT_TRUE(absl::IsInvalidArgument(Subscribe("orders..eu", SpawnAuditor(&heard_))));
  EXPECT_TRUE(absl::IsInvalidArgument(bus_.Publish("orders.*", Order{}).status()));
  EXPECT_EQ(bus_.Stats().malformed, 1u);
  EXPECT_EQ(bus_.Stats().published, 0u);
  EXPECT_EQ(bus_.Stats().subscribers, 0u);
}

TEST_F(TopicBusTest, AllSubscribersShareOneMessageThatIsNeverCopied) {
  struct Parcel {
    explicit Parcel(int its_weight) : weight(its_weight) {}
    Parcel(Parcel&&) = default;
    int weight;
  };
  struct Porter : Actor<Porter> {
    explicit Porter(std::vector<const Parcel*>* seen) : seen(seen) {}
    void Handle(Published<Parcel> published, Context&) { seen->push_back(&*published); }
    std::vector<const Parcel*>* const seen;
  };
  TopicBus<Parcel> parcels(test_.system);
  std::vector<const Parcel*> seen;
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(parcels.Subscribe("#", test_.system.Spawn<Porter>(&seen)).ok());
  EXPECT_EQ(*parcels.Publish("parcels", Parcel(7)), 3u);
  test_.Settle();
  ASSERT_EQ(seen.size(), 3u);
  EXPECT_EQ(seen[0], seen[1]);
  EXPECT_EQ(seen[1], seen[2]);
}

TEST_F(TopicBusTest, APublisherKnowsOfEachChangeThatCameBefore) {
  Bus other_copy = bus_;
  Address<Auditor> auditor = SpawnAuditor(&heard_);
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(*other_copy.Publish("orders", Order{}), 0u);
    ASSERT_TRUE(bus_.Subscribe("orders", auditor).ok());
    EXPECT_EQ(*other_copy.Publish("orders", Order{}), 1u);
    ASSERT_TRUE(bus_.Unsubscribe("orders", auditor).ok());
  }
}

TEST_F(TopicBusTest, CountsWhatPublishersDidThatAreGone) {
  ASSERT_TRUE(Subscribe("orders", SpawnAuditor(&heard_)).ok());
  {
    Bus other_copy = bus_;
    EXPECT_EQ(*other_copy.Publish("orders", Order{}), 1u);
    EXPECT_EQ(bus_.Stats().delivered, 1u);
  }
  EXPECT_EQ(*bus_.Publish("orders", Order{}), 1u);
  EXPECT_EQ(bus_.Stats().published, 2u);
  EXPECT_EQ(bus_.Stats().delivered, 2u);
}

TEST_F(TopicBusTest, EndsWithItsLastCopy) {
  {
    Bus short_lived(test_.system);
    ASSERT_TRUE(short_lived.Subscribe("#", SpawnAuditor(&heard_)).ok());
    test_.Settle();
    EXPECT_EQ(test_.system.List().size(), 3u);
  }
  test_.Settle();
  EXPECT_EQ(test_.system.List().size(), 2u) << "the other bus's keeper and the auditor";
}

TEST_F(TopicBusTest, AHookThatPublishesDeadLettersIsRefusedWithinAPublication) {
  std::vector<absl::StatusCode> codes;
  test_.system.OnDeadLetter([&](const DeadLetter&) { codes.push_back(bus_.Publish("lost", Order{}).status().code()); });
  ASSERT_TRUE(Subscribe("#", test_.system.Spawn<Auditor>(SpawnOptions{.mailbox_capacity = 1}, &heard_)).ok());
  EXPECT_EQ(*bus_.Publish("orders", Order{1}), 1u);
  EXPECT_EQ(Publish("orders", 2), 0u);
  EXPECT_THAT(codes, ElementsAre(absl::StatusCode::kFailedPrecondition));
  EXPECT_EQ(Publish("orders", 3), 1u);
  test_.system.OnDeadLetter(nullptr);
}

TEST_F(TopicBusTest, TheTopicMayLieInTheMessageThatIsMoved) {
  struct Listener : Actor<Listener> {
    explicit Listener(std::vector<std::string>* heard) : heard(heard) {}
    void Handle(Published<std::string> word, Context&) { *heard = {word.topic(), *word}; }
    std::vector<std::string>* const heard;
  };
  TopicBus<std::string> words(test_.system);
  ASSERT_TRUE(words.Subscribe("#", test_.system.Spawn<Listener>(&heard_)).ok());
  std::string word = "short";
  EXPECT_EQ(*words.Publish(word, std::move(word)), 1u);
  test_.Settle();
  EXPECT_THAT(heard_, ElementsAre("short", "short"));
}

TEST_F(TopicBusTest, ASnapshotStaysBoundedHoweverManyTopicsItIsAskedFor) {
  using Snapshot = internal::Snapshot<Bus::Subscriber>;
  constexpr size_t kAuditors = 100;
  internal::Subscriptions<Bus::Subscriber> subscriptions;
  Address<Auditor> auditor;
  for (size_t i = 0; i < kAuditors; ++i) ASSERT_TRUE(subscriptions.Add("#", auditor = SpawnAuditor(&heard_)).ok());
  Snapshot snapshot(subscriptions);
  for (int i = 0; i < 1'000; ++i)
    ASSERT_EQ(snapshot.AudienceOf(absl::StrCat("order.", i))->subscribers.size(), kAuditors);
  EXPECT_LT(static_cast<size_t>(auditor.cell().use_count()), Snapshot::kMostKept / kAuditors);
}

TEST_F(TopicBusTest, ABatchIsOneMessageForThoseWhoAskForIt) {
  std::vector<std::string> batches, singles;
  ASSERT_TRUE(bus_.SubscribeToBatches("a", test_.system.Spawn<Auditor>({.mailbox_capacity = 2}, &batches)).ok());
  ASSERT_TRUE(Subscribe("a", test_.system.Spawn<Auditor>({.mailbox_capacity = 4}, &singles)).ok());
  EXPECT_EQ(bus_.PublishBatch("a", {}).value(), 0);
  EXPECT_EQ(bus_.PublishBatch("a", {{1}, {2}}).value(), 2);
  EXPECT_EQ(bus_.Publish("a", Order{3}).value(), 2);
  EXPECT_EQ(bus_.PublishBatch("a", {{4}, {5}}).value(), 0);
  EXPECT_TRUE(absl::IsInvalidArgument(bus_.PublishBatch("a.*", {{6}, {7}}).status()));
  test_.Settle();
  EXPECT_THAT(batches, ElementsAre("a 1 2", "a 3"));
  EXPECT_THAT(singles, ElementsAre("a 1", "a 2", "a 3", "a 4"));
  EXPECT_EQ(bus_.Stats().published, 5);
  EXPECT_EQ(bus_.Stats().delivered, 7);
  EXPECT_EQ(bus_.Stats().dropped, 3);
}

TEST_F(TopicBusTest, AWaitingPublishEndsWithSpaceTheDeadlineOrTheSubscriber) {
  std::vector<std::string> slow_heard, fast_heard;
  const auto slow = test_.system.Spawn<Auditor>({.mailbox_capacity = 1}, &slow_heard);
  ASSERT_TRUE(Subscribe("a", slow).ok() && Subscribe("a", SpawnAuditor(&fast_heard)).ok());
  const auto publish = [&](const char* topic, int number) {
    return bus_.PublishWithin(absl::Seconds(2), topic, Order{number});
  };
  EXPECT_EQ(test_.Await(publish("b", 0)).value(), 0);
  EXPECT_TRUE(absl::IsInvalidArgument(test_.Await(publish("*", 0)).status()));
  test_.Pause(slow);
  EXPECT_EQ(test_.Await(publish("a", 1)).value(), 2);
  EXPECT_TRUE(absl::IsDeadlineExceeded(test_.Await(publish("a", 2)).status()));

  auto waiting = publish("a", 3);
  test_.RunFor(absl::Seconds(1));
  EXPECT_THAT(fast_heard, ElementsAre("a 1", "a 2", "a 3"));
  test_.Resume(slow);
  EXPECT_EQ(test_.Await(std::move(waiting)).value(), 2);
  test_.Settle();
  EXPECT_THAT(slow_heard, ElementsAre("a 1", "a 3"));

  EXPECT_EQ(bus_.Publish("a", Order{4}).value(), 2);
  auto abandoned = publish("a", 5);
  slow.Stop();
  EXPECT_EQ(test_.Await(std::move(abandoned)).value(), 1);
  EXPECT_EQ(bus_.Stats().delivered, 8);
  EXPECT_EQ(bus_.Stats().dropped, 2);
}

TEST(WaitingPublishTest, EndsWhenTheSystemIsDestroyed) {
  bool ended = false;
  {
    std::vector<std::string> heard;
    TestSystem test;
    Bus bus(test.system);
    ASSERT_TRUE(bus.Subscribe("a", test.system.Spawn<Auditor>({.mailbox_capacity = 1}, &heard)).ok());
    ASSERT_TRUE(bus.Publish("a", Order{}).ok());
    bus.PublishWithin(absl::Hours(1), "a", Order{}).Then([&](absl::StatusOr<size_t>) { ended = true; });
  }
  EXPECT_TRUE(ended);
}

class PatientPublisher : public Actor<PatientPublisher> {
 public:
  explicit PatientPublisher(Bus bus) : bus_(std::move(bus)) {}
  Task<absl::Status> Handle(std::string topic, Context&) {
    for (Order order; order.number < 20; ++order.number) {
      const absl::StatusOr<size_t> sent = co_await bus_.PublishWithin(absl::Minutes(1), topic, order);
      if (!sent.ok()) co_return sent.status();
    }
    co_return absl::OkStatus();
  }

 private:
  Bus bus_;
};

TEST(WaitingPublishTest, CompetingPublishersLoseNothingAndKeepTheirOrder) {
  testing::RunSeeds(30, [](TestSystem& test) {
    std::vector<std::string> heard;
    Bus bus(test.system);
    ASSERT_TRUE(bus.Subscribe("*", test.system.Spawn<Auditor>({.mailbox_capacity = 1}, &heard)).ok());
    auto first = test.system.Spawn<PatientPublisher>(bus).Ask(std::string("a"));
    EXPECT_TRUE(test.Await(test.system.Spawn<PatientPublisher>(bus).Ask(std::string("b"))).ok());
    EXPECT_TRUE(test.Await(std::move(first)).ok());
    test.Settle();
    ASSERT_EQ(heard.size(), 40);
    int a = 0, b = 0;
    for (const std::string& line : heard) EXPECT_EQ(line.substr(2), absl::StrCat(line[0] == 'a' ? a++ : b++));
  });
}

}  // namespace
}  // namespace troupe
