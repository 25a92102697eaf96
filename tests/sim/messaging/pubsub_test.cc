// Pub/sub on three simulated nodes.
#include "cluster/pubsub/pubsub.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/tracing/trace_context.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/call_status.h"
#include "tests/sim/cluster/cluster_nodes.h"

namespace troupe::sim {
namespace {

using actor::v1::CallError;
using messaging::v1::ListSubscriptionsResponse;
using messaging::v1::PublishAckedRequest;
using messaging::v1::PublishAckedResponse;
using messaging::v1::PublishRequest;
using messaging::v1::PublishResponse;
using messaging::v1::SubscribeRequest;
using messaging::v1::SubscribeResponse;
using messaging::v1::TopicMessage;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr Duration kCallTimeout = absl::Seconds(30);
constexpr Duration kSettleTime = absl::Seconds(1);

// Records a message by the first word of its data, and a gap notice as "gap N".
struct RecordingSubscriber final : ClientSink {
  void Send(std::string_view bytes) override {
    SubscribeResponse response;
    ASSERT_TRUE(response.ParseFromString(std::string(bytes)));
    if (stalled) unread += bytes.size();
    opened = opened || response.opened();
    EXPECT_TRUE(opened);
    if (response.has_gap()) events.push_back(absl::StrCat("gap ", response.gap().dropped()));
    for (const TopicMessage& message : response.messages()) {
      events.push_back(message.data().substr(0, message.data().find(' ')));
      last = message;
    }
  }
  size_t unread_bytes() const override { return unread; }
  void WhenRead(std::function<void()> then) override { when_read = std::move(then); }
  void Finish(const absl::Status& status) override { end = status; }

  void CatchUp() {
    stalled = false;
    unread = 0;
    std::exchange(when_read, nullptr)();
  }
  void Ack(const std::string& error = "") {
    SubscribeRequest request;
    SubscribeRequest::Ack& ack = *request.add_acks();
    ack.set_token(last.ack_token());
    ack.set_error(error);
    session->Receive(request);
  }

  std::unique_ptr<ClientSession<SubscribeRequest>> session;
  bool opened = false;
  bool stalled = false;
  size_t unread = 0;
  std::function<void()> when_read;
  std::vector<std::string> events;
  TopicMessage last;
  std::optional<absl::Status> end;
};

TopicMessage MessageOn(const std::string& topic, const std::string& data, const std::string& to = "") {
  TopicMessage message;
  message.set_topic(topic);
  message.set_data(data);
  message.set_to(to);
  return message;
}

std::string Padded(int number, size_t bytes) {
  std::string data = absl::StrCat(number);
  data.resize(bytes, ' ');
  return data;
}

// The numbers from 0 that `events` accounts for, in order, as messages or in gaps.
int AccountedFor(const std::vector<std::string>& events) {
  int next = 0;
  for (const std::string& event : events) {
    if (event.starts_with("gap ")) {
      next += std::stoi(event.substr(4));
    } else {
      EXPECT_EQ(event, absl::StrCat(next++));
    }
  }
  return next;
}

class PubSubTest : public ::testing::Test {
 protected:
  PubSubTest() {
    nodes_.BeforeStart([](const std::string&, ClusterNode& node) { PubSub::Expose(node.cluster); });
    nodes_.AfterStart([this](const std::string& machine, ClusterNode& node) {
      if (machine != "old") services_[machine] = std::make_unique<PubSub>(node.cluster);
    });
    nodes_.Found("n1");
    nodes_.Start("n2");
    nodes_.Start("n3");
    EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  }
  ~PubSubTest() override {
    for (const auto& [node, subscriber] : subscribers_) subscriber->session.reset();
  }

  RecordingSubscriber& Connect(const std::string& node) {
    const auto subscriber = std::make_shared<RecordingSubscriber>();
    subscriber->session = services_.at(node)->Subscribe(subscriber);
    subscribers_.emplace_back(node, subscriber);
    return *subscriber;
  }
  RecordingSubscriber& Subscribe(const std::string& node, const std::string& pattern, const std::string& group = "",
                                 const std::string& client = "", const std::string& id = "") {
    RecordingSubscriber& subscriber = Connect(node);
    SubscribeRequest request;
    request.mutable_open()->set_pattern(pattern);
    request.mutable_open()->set_group(group);
    request.mutable_open()->set_client(client);
    request.mutable_open()->set_subscriber_id(id);
    subscriber.session->Receive(request);
    EXPECT_TRUE(nodes_.Await([&] { return subscriber.opened || subscriber.end.has_value(); }));
    return subscriber;
  }
  void Kill(const std::string& node) {
    // Sessions may not outlive the node. Its broker gets no more turns in which to notice their end.
    for (const auto& [host, subscriber] : subscribers_) {
      if (host == node) subscriber->session.reset();
    }
    services_.erase(node);
    nodes_.Kill(node);
  }

  template <typename Request, typename Response>
  Future<Response> Call(const std::string& node, void (PubSub::*method)(const Request&, Duration, Done<Response>),
                        const Request& request) {
    auto ends = MakeFuture<Response>();
    (*services_.at(node).*method)(
        request, kCallTimeout,
        [reply = std::move(ends.second)](absl::StatusOr<Response> response) mutable { reply(std::move(response)); });
    return std::move(ends.first);
  }
  Future<PublishResponse> PublishBytes(const std::string& node, const std::string& request) {
    auto ends = MakeFuture<PublishResponse>();
    services_.at(node)->Publish(request, kCallTimeout,
                                [reply = std::move(ends.second)](absl::StatusOr<PublishResponse> response) mutable {
                                  reply(std::move(response));
                                });
    return std::move(ends.first);
  }
  // Publishes the numbers from `first` on in one request.
  void PublishNumbers(const std::string& node, int first, int count, size_t bytes) {
    std::vector<TopicMessage> messages;
    messages.reserve(count);
    for (int i = first; i < first + count; ++i) messages.push_back(MessageOn("t", Padded(i, bytes)));
    EXPECT_EQ(TryPublish(node, messages), absl::OkStatus());
  }
  absl::Status TryPublish(const std::string& node, const std::vector<TopicMessage>& messages) {
    PublishRequest request;
    for (const TopicMessage& message : messages) *request.add_messages() = message;
    return nodes_.Outcome(PublishBytes(node, request.SerializeAsString())).status();
  }
  void Publish(const std::string& node, const std::string& topic, const std::string& data, const std::string& to = "") {
    EXPECT_EQ(TryPublish(node, {MessageOn(topic, data, to)}), absl::OkStatus());
  }
  Future<PublishAckedResponse> PublishAcked(const std::string& node, uint32_t max_attempts = 0) {
    PublishAckedRequest request;
    *request.mutable_message() = MessageOn("t", "job");
    request.set_max_attempts(max_attempts);
    return Call(node, &PubSub::PublishAcked, request);
  }
  ListSubscriptionsResponse List(const std::string& node) {
    return nodes_.Outcome(Call(node, &PubSub::ListSubscriptions, {})).value();
  }
  bool AwaitEvents(const RecordingSubscriber& subscriber, size_t count) {
    return nodes_.Await([&] { return subscriber.events.size() >= count; });
  }
  void Settle() { nodes_.RunFor(kSettleTime); }
  const PubSubStats& Stats(const std::string& node) { return services_.at(node)->stats(); }

  ClusterNodes nodes_{1};
  std::map<std::string, std::unique_ptr<PubSub>> services_;
  std::vector<std::pair<std::string, std::shared_ptr<RecordingSubscriber>>> subscribers_;
};

TEST_F(PubSubTest, MatchingSubscriptionsOnAllNodesGetMessagesInOrder) {
  auto& all = Subscribe("n1", "orders.#");
  auto& created = Subscribe("n2", "orders.*.created");
  auto& users = Subscribe("n3", "users");
  Publish("n1", "orders.eu.created", "a");
  ASSERT_TRUE(TryPublish("n1", {MessageOn("orders", "b"), MessageOn("orders.us.created", "c")}).ok());
  Settle();
  EXPECT_THAT(all.events, ElementsAre("a", "b", "c"));
  EXPECT_THAT(created.events, ElementsAre("a", "c"));
  EXPECT_THAT(users.events, IsEmpty());
  EXPECT_EQ(created.last.topic(), "orders.us.created");
  EXPECT_EQ(Stats("n1").published, 3);
  EXPECT_EQ(Stats("n2").delivered, 2);
}

TEST_F(PubSubTest, AnOpenedSubscriptionIsKnownToEveryNode) {
  Publish("n1", "t", "before");
  auto& subscriber = Subscribe("n2", "t");
  Publish("n1", "t", "after");
  Settle();
  EXPECT_THAT(subscriber.events, ElementsAre("after"));
}

TEST_F(PubSubTest, ADirectMessageReachesOnlyTheNamedClient) {
  auto& alice = Subscribe("n2", "chat", "", "alice");
  auto& bob = Subscribe("n2", "chat", "", "bob");
  Publish("n1", "chat", "private", "bob");
  Publish("n1", "chat", "public");
  Settle();
  EXPECT_THAT(alice.events, ElementsAre("public"));
  EXPECT_THAT(bob.events, ElementsAre("private", "public"));
}

TEST_F(PubSubTest, AQueueGroupSharesMessagesAmongItsRemainingMembers) {
  auto& first = Subscribe("n1", "t", "g");
  auto& second = Subscribe("n2", "#", "g");
  auto& third = Subscribe("n3", "t", "g");
  auto& other = Subscribe("n3", "t", "h");
  Settle();
  for (int i = 0; i < 6; ++i) Publish("n1", "t", absl::StrCat(i));
  Settle();
  EXPECT_THAT(first.events, ElementsAre("0", "3"));
  EXPECT_THAT(second.events, ElementsAre("1", "4"));
  EXPECT_THAT(third.events, ElementsAre("2", "5"));
  EXPECT_THAT(other.events, SizeIs(6));

  second.session.reset();
  Kill("n3");
  ASSERT_TRUE(AwaitEvents(first, 3));
  for (const char* data : {"6", "7", "8"}) Publish("n1", "t", data);
  EXPECT_THAT(first.events, ElementsAre("0", "3", "gap 0", "6", "7", "8"));
}

TEST_F(PubSubTest, AStalledSubscriberHoldsLittleAndGetsAnExactGap) {
  auto& stalled = Subscribe("n2", "t");
  auto& healthy = Subscribe("n2", "t");
  stalled.stalled = true;
  for (int i = 0; i < 100; ++i) Publish("n1", "t", Padded(i, 100'000));
  Settle();
  EXPECT_THAT(healthy.events, SizeIs(100));
  EXPECT_LE(stalled.unread, 400'000);
  EXPECT_LE(Stats("n2").queued_bytes, 4 << 20);
  const uint64_t dropped = Stats("n2").dropped_for_subscribers;
  EXPECT_GT(dropped, 50);
  EXPECT_EQ(List("n1").subscriptions(0).dropped(), dropped);

  stalled.CatchUp();
  Publish("n1", "t", "100");
  Settle();
  EXPECT_EQ(AccountedFor(stalled.events), 101);
  EXPECT_EQ(stalled.events.back(), "100");
  EXPECT_EQ(Stats("n2").queued_bytes, 0);
}

TEST_F(PubSubTest, EachMessageOfABatchFindsItsOwnRecipients) {
  auto& alice = Subscribe("n2", "#", "", "alice");
  auto& bob = Subscribe("n1", "t", "", "bob");
  auto& first = Subscribe("n2", "jobs", "g");
  auto& second = Subscribe("n3", "jobs", "g");
  Settle();
  ASSERT_TRUE(
      TryPublish("n1", {MessageOn("t", "a"), MessageOn("t", "b"), MessageOn("t", "c", "bob"), MessageOn("t", "d"),
                        MessageOn("jobs", "e"), MessageOn("jobs", "f"), MessageOn("jobs", "g"), MessageOn("t", "h")})
          .ok());
  Settle();
  EXPECT_THAT(alice.events, ElementsAre("a", "b", "d", "e", "f", "g", "h"));
  EXPECT_THAT(bob.events, ElementsAre("a", "b", "c", "d", "h"));
  EXPECT_THAT(first.events, ElementsAre("e", "g"));
  EXPECT_THAT(second.events, ElementsAre("f"));
  EXPECT_EQ(Stats("n1").published, 8);
  EXPECT_EQ(Stats("n2").delivered, 9);
}

TEST_F(PubSubTest, AStalledSubscriberGetsThePartOfABatchThatFits) {
  auto& stalled = Subscribe("n2", "t");
  auto& healthy = Subscribe("n2", "t");
  stalled.stalled = true;
  for (int first = 0; first < 6000; first += 500) {
    PublishNumbers("n1", first, 500, 1000);
    ASSERT_TRUE(AwaitEvents(healthy, first + 500));
  }
  EXPECT_THAT(healthy.events, SizeIs(6000));
  EXPECT_LE(Stats("n2").queued_bytes, 4 << 20);
  EXPECT_GT(Stats("n2").queued_bytes, (4 << 20) - 1200);
  const uint64_t dropped = Stats("n2").dropped_for_subscribers;

  stalled.CatchUp();
  Settle();
  EXPECT_EQ(AccountedFor(stalled.events), 6000);
  EXPECT_EQ(stalled.events.back(), absl::StrCat("gap ", dropped));
  EXPECT_EQ(Stats("n2").queued_bytes, 0);
}

TEST_F(PubSubTest, ALinkCountsEachMessageOfTheBatchesThatItLoses) {
  auto& subscriber = Subscribe("n2", "t");
  Publish("n1", "t", "0");
  Settle();
  nodes_.Isolate("n2");
  // The first batch is in flight, the second is queued, and the third finds the node dead.
  PublishNumbers("n1", 1, 100, 10);
  PublishNumbers("n1", 101, 100, 10);
  ASSERT_TRUE(nodes_.AwaitView("n1", "n1 alive, n2 dead, n3 alive", absl::Minutes(2)));
  Settle();
  PublishNumbers("n1", 201, 100, 10);
  EXPECT_GE(Stats("n1").dropped_for_links, 200);
  nodes_.Heal();
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  nodes_.RunFor(absl::Seconds(15));
  EXPECT_EQ(List("n2").subscriptions(0).dropped(), Stats("n1").dropped_for_links);
  EXPECT_EQ(Stats("n2").delivered + Stats("n1").dropped_for_links, 301);
  EXPECT_FALSE(subscriber.end.has_value());
}

TEST_F(PubSubTest, BrokenConnectionsNeitherLoseNorRepeatMessages) {
  auto& subscriber = Subscribe("n2", "t");
  for (int i = 0; i < 200; ++i) {
    Publish("n1", "t", absl::StrCat(i));
    nodes_.RunFor(absl::Microseconds(50 * (i % 40)));
    if (i % 3 == 0) nodes_.BreakConnections("n1", "n2");
    nodes_.RunFor(absl::Milliseconds(100));
  }
  Settle();
  EXPECT_THAT(subscriber.events, SizeIs(200));
  EXPECT_EQ(AccountedFor(subscriber.events), 200);
}

TEST_F(PubSubTest, AFullLinkReportsWhatItDropped) {
  auto& subscriber = Subscribe("n2", "t");
  Publish("n1", "t", "0");
  nodes_.Isolate("n2");
  for (int i = 1; i < 40; ++i) Publish("n1", "t", Padded(i, 500'000));
  EXPECT_GT(Stats("n1").dropped_for_links, 0);
  nodes_.Heal();
  nodes_.RunFor(absl::Seconds(15));
  EXPECT_EQ(AccountedFor(subscriber.events), 40);
}

TEST_F(PubSubTest, SubscribersLearnOfLossInAPartitionAndContinue) {
  auto& early = Subscribe("n2", "t");
  nodes_.Isolate("n2");
  ASSERT_TRUE(nodes_.AwaitView("n1", "n1 alive, n2 dead, n3 alive", absl::Minutes(2)));
  ASSERT_TRUE(nodes_.AwaitView("n2", "n1 dead, n2 alive, n3 dead", absl::Minutes(2)));
  Settle();
  EXPECT_THAT(early.events, ::testing::Contains("gap 0"));
  early.events.clear();
  auto& late = Subscribe("n2", "t");
  Publish("n1", "t", "lost");
  Publish("n1", "t", "lost");
  nodes_.Heal();
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  Settle();
  Publish("n1", "t", "found");
  Settle();
  EXPECT_THAT(early.events, ElementsAre("gap 2", "found"));
  EXPECT_THAT(late.events, ElementsAre("gap 0", "found"));
}

TEST_F(PubSubTest, NodesThatForgotEachOtherResynchronize) {
  auto& subscriber = Subscribe("n2", "t");
  nodes_.Isolate("n2");
  ASSERT_TRUE(nodes_.AwaitView("n1", "n1 alive, n2 dead, n3 alive", absl::Minutes(2)));
  ASSERT_TRUE(nodes_.Outcome(nodes_["n1"].cluster.Forget("n2", kCallTimeout)).ok());
  nodes_.RunFor(absl::Seconds(30));
  subscriber.events.clear();
  Publish("n1", "t", "lost");
  nodes_.Heal();
  nodes_.RunFor(absl::Minutes(2));
  Publish("n1", "t", "found");
  Settle();
  EXPECT_THAT(subscriber.events, ::testing::Contains("gap 0"));
  ASSERT_THAT(subscriber.events, ::testing::Not(IsEmpty()));
  EXPECT_EQ(subscriber.events.back(), "found");
}

TEST_F(PubSubTest, ARestartedNodeLearnsTheSubscriptionsBeforeItPublishes) {
  auto& subscriber = Subscribe("n2", "t");
  Subscribe("n3", "t");
  Kill("n3");
  nodes_.Start("n3");
  ASSERT_TRUE(nodes_.AwaitView("n3", "n1 alive, n2 alive, n3 alive"));
  Publish("n3", "t", "first");
  // It gets the ID that the subscription to `t` had in the node's last run.
  auto& successor = Subscribe("n3", "other");
  Publish("n1", "t", "second");
  Settle();
  EXPECT_THAT(subscriber.events, ElementsAre("gap 0", "first", "second"));
  EXPECT_THAT(successor.events, IsEmpty());
}

TEST_F(PubSubTest, ANodeWithoutABrokerIsSkipped) {
  nodes_.Start("old");
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3", "old"}));
  auto& subscriber = Subscribe("n2", "t", "", "me");
  Publish("n1", "t", "a");
  Settle();
  EXPECT_THAT(subscriber.events, ElementsAre("a"));
  const ListSubscriptionsResponse listed = List("n1");
  EXPECT_THAT(listed.unreachable_nodes(), IsEmpty());
  ASSERT_EQ(listed.total(), 1);
  EXPECT_EQ(listed.subscriptions(0).node(), "n2");
  EXPECT_EQ(listed.subscriptions(0).client(), "me");
  EXPECT_EQ(listed.subscriptions(0).delivered(), 1);

  Kill("n3");
  EXPECT_THAT(List("n1").unreachable_nodes(), ElementsAre("n3"));
}

TEST_F(PubSubTest, OnlyThoseThatRejectedAnAcknowledgedMessageGetItAgain) {
  auto& willing = Subscribe("n1", "t");
  auto& reluctant = Subscribe("n2", "t");
  auto call = PublishAcked("n1");
  ASSERT_TRUE(AwaitEvents(reluctant, 1));
  willing.Ack();
  reluctant.Ack("busy");
  ASSERT_TRUE(AwaitEvents(reluctant, 2));
  reluctant.Ack();
  reluctant.session.reset();
  const auto response = nodes_.Outcome(std::move(call));
  ASSERT_EQ(response.status(), absl::OkStatus());
  EXPECT_EQ(response->acknowledged(), 2);
  EXPECT_EQ(response->attempts(), 2);
  EXPECT_THAT(willing.events, SizeIs(1));
  EXPECT_NE(willing.last.id(), "");
  EXPECT_EQ(reluctant.last.id(), willing.last.id());
}

TEST_F(PubSubTest, AnAcknowledgedMessageWaitsForASubscriberThatReconnects) {
  auto& steady = Subscribe("n3", "t");
  auto& leaving = Subscribe("n2", "t");
  auto call = PublishAcked("n1", 10);
  Settle();
  steady.Ack();
  leaving.session.reset();
  Settle();
  auto& back = Subscribe("n1", "t");
  ASSERT_TRUE(AwaitEvents(back, 1));
  back.Ack();
  EXPECT_EQ(nodes_.Outcome(std::move(call)).value().acknowledged(), 2);
}

TEST_F(PubSubTest, AnotherGroupMemberGetsTheMessageOfADeadNode) {
  auto& doomed = Subscribe("n2", "t", "g");
  auto call = PublishAcked("n1");
  ASSERT_TRUE(AwaitEvents(doomed, 1));
  auto& heir = Subscribe("n3", "t", "g");
  Kill("n2");
  ASSERT_TRUE(nodes_.Await([&] { return heir.last.ack_token() != 0; }));
  heir.Ack();
  EXPECT_EQ(nodes_.Outcome(std::move(call)).value().acknowledged(), 1);
}

TEST_F(PubSubTest, AnAcknowledgedPublishSaysWhyItFailed) {
  const absl::Status nobody = nodes_.Outcome(PublishAcked("n1")).status();
  EXPECT_EQ(nobody.code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(CallErrorOf(nobody).value().delivery(), CallError::NOT_DELIVERED);

  auto& subscriber = Subscribe("n2", "t");
  auto call = PublishAcked("n1", 1);
  ASSERT_TRUE(AwaitEvents(subscriber, 1));
  subscriber.Ack("no stock");
  const absl::Status rejected = nodes_.Outcome(std::move(call)).status();
  EXPECT_EQ(rejected.code(), absl::StatusCode::kAborted);
  EXPECT_THAT(std::string(rejected.message()), HasSubstr("\"no stock\""));

  const absl::Status silent = nodes_.Outcome(PublishAcked("n1")).status();
  EXPECT_EQ(silent.code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(CallErrorOf(silent).value().delivery(), CallError::MAYBE_DELIVERED);
}

TEST_F(PubSubTest, InvalidRequestsAreRejectedWhole) {
  auto& subscriber = Subscribe("n1", "#");
  const TopicMessage valid = MessageOn("t", "valid");
  const TopicMessage largest = MessageOn("t", Padded(0, 1 << 20));
  const auto reason = [&](const std::vector<TopicMessage>& messages) {
    return CallErrorOf(TryPublish("n1", messages)).value_or(CallError()).reason();
  };
  EXPECT_EQ(reason({valid, MessageOn("t.*", "")}), CallError::MALFORMED);
  EXPECT_EQ(reason({valid, MessageOn("t", "", std::string(129, 'x'))}), CallError::MALFORMED);
  EXPECT_EQ(reason({valid, MessageOn("t", Padded(0, (1 << 20) + 1))}), CallError::TOO_LARGE);
  EXPECT_EQ(reason({largest, largest}), CallError::TOO_LARGE);
  EXPECT_EQ(reason(std::vector(4097, valid)), CallError::TOO_LARGE);
  EXPECT_TRUE(absl::IsInvalidArgument(nodes_.Outcome(PublishAcked("n1", 101)).status()));
  EXPECT_THAT(subscriber.events, IsEmpty());

  TopicMessage with_token = largest;
  with_token.set_ack_token(7);
  ASSERT_TRUE(TryPublish("n2", {with_token}).ok());
  ASSERT_TRUE(AwaitEvents(subscriber, 1));
  EXPECT_EQ(subscriber.last.ack_token(), 0);

  EXPECT_TRUE(absl::IsInvalidArgument(Subscribe("n1", "a..b").end.value()));
  auto& unopened = Connect("n1");
  unopened.Ack();
  EXPECT_TRUE(absl::IsInvalidArgument(unopened.end.value()));
}

TEST_F(PubSubTest, MalformedBytesAreRejectedAndUnknownFieldsAreDropped) {
  auto& subscriber = Subscribe("n2", "#");
  const std::string valid = "\x0a\x06\x0a\x01t\x12\x01x";
  for (const std::string& rest : {
           valid.substr(0, 5),                        // a message that is cut short
           std::string("\x0a\x05\x0a\x01t\x12\x09"),  // data that is longer than its message
           std::string("\x0a\x03\x0a\x01\xff"),       // a topic that is not UTF-8
           std::string("\x0a\xff\xff\xff\xff\x0f"),   // a length of 4 GiB
           std::string("\x0c"),                       // the end of a group
           std::string(1, '\0'),                      // no tag
       }) {
    EXPECT_TRUE(absl::IsInvalidArgument(nodes_.Outcome(PublishBytes("n1", valid + rest)).status()));
  }
  Settle();
  EXPECT_THAT(subscriber.events, IsEmpty());

  // Both the request and its message have a field 15.
  ASSERT_TRUE(nodes_.Outcome(PublishBytes("n1", "\x78\x01\x0a\x08\x0a\x01t\x12\x01x\x78\x01")).ok());
  ASSERT_TRUE(AwaitEvents(subscriber, 1));
  EXPECT_EQ(subscriber.last.SerializeAsString(), MessageOn("t", "x").SerializeAsString());
}

TEST_F(PubSubTest, ASubscriberThatHasReconnectedCountsOnce) {
  RecordingSubscriber& other = Subscribe("n1", "#", "", "", "other");
  Subscribe("n2", "#", "", "", "moving");
  RecordingSubscriber& moved = Subscribe("n3", "#", "", "", "moving");
  Kill("n2");
  Future<PublishAckedResponse> published = PublishAcked("n1", /*max_attempts=*/1);
  for (RecordingSubscriber* subscriber : {&moved, &other}) {
    ASSERT_TRUE(AwaitEvents(*subscriber, 1));
    subscriber->Ack();
  }
  EXPECT_EQ(nodes_.Outcome(std::move(published)).value_or(PublishAckedResponse()).acknowledged(), 2U);
}

TEST_F(PubSubTest, ASubscriberGetsTheTraceContextOfTheMessageOrElseOfItsRequest) {
  const RecordingSubscriber& subscriber = Subscribe("n2", "t");
  const auto received = [&](const std::string& of_message, const std::string& of_request) {
    PublishRequest request;
    (*request.add_messages() = MessageOn("t", "m")).set_traceparent(of_message);
    const size_t before = subscriber.events.size();
    {
      const TraceScope scope(of_request);
      (void)PublishBytes("n1", request.SerializeAsString());
    }
    EXPECT_TRUE(AwaitEvents(subscriber, before + 1));
    return subscriber.last.traceparent();
  };
  const std::string own = TraceContext::NewTrace().Traceparent();
  const std::string inherited = TraceContext::NewTrace().Traceparent();
  EXPECT_EQ(received(own, inherited), own);
  EXPECT_EQ(received("", inherited), inherited);
  EXPECT_EQ(received(own + "junk", ""), "");
}

}  // namespace
}  // namespace troupe::sim
