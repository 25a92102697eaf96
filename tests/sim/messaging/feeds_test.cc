// Feeds from a durable topic to the actors of fake workers, on three simulated nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/turn_services.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/feed_actor.h"
#include "tests/sim/actors/operations_fixture.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kSinks[] = R"(concurrency: 8 types { name: "sink" durable: true methods { name: "add" }
    methods { name: "note" } methods { name: "throttle" }
    methods { name: "hidden" internal: true } })";

class FeedTest : public OperationsFixture {
 protected:
  using Records = std::vector<std::pair<std::string, std::string>>;  // subjects and data

  void SetUp() override {
    OperationsFixture::SetUp();
    ASSERT_EQ(OnTopic(&DurableTopics::CreateTopic), "created: true");
  }

  template <typename Request, typename Response>
  using TopicMethod = void (DurableTopics::*)(const Request&, Duration, Done<Response>) const;

  template <typename Request, typename Response>
  absl::StatusOr<Response> Send(TopicMethod<Request, Response> method, Request request) {
    request.set_topic("t");
    Pending<Response> response;
    (cluster_.AnyNode().durable_topics().*method)(request, kMessagingTimeout, ActorCluster::Into(response));
    return cluster_.Await(response);
  }
  template <typename Request, typename Response>
  std::string OnTopic(TopicMethod<Request, Response> method, const std::string& request = "") {
    return TextOf(Send(method, FromText<Request>(request)));
  }

  std::string Feed(const std::string& method, const std::string& type = "sink") {
    return OnTopic(&DurableTopics::CreateFeed,
                   absl::StrCat("consumer: 'c' actor_type: '", type, "' method: '", method, "'"));
  }
  void Append(const Records& records) {
    api::AppendRequest request;
    for (const auto& [subject, data] : records) {
      api::StoredMessage& message = *request.add_messages();
      message.set_subject(subject);
      message.set_data(data);
    }
    ASSERT_EQ(Send(&DurableTopics::Append, request).status(), absl::OkStatus());
  }
  api::TopicInfo::Consumer Consumer() {
    return Send(&DurableTopics::DescribeTopic, api::DescribeTopicRequest()).value().consumers(0);
  }
  std::string StateOf(const std::string& actor) { return Head(actor).state().protobuf(); }
  std::string AwaitState(const std::string& actor, const std::string& expected) {
    cluster_.Eventually([&] { return StateOf(actor) == expected; }, absl::Seconds(90));
    return StateOf(actor);
  }
};

TEST_F(FeedTest, EachMessageGoesToTheActorOfItsSubjectInOrder) {
  const FakeWorker& worker = Connect("n2", kSinks);
  Append({{"a", "1"}, {"a", "2"}});
  EXPECT_EQ(Feed("note"), "created: true");
  EXPECT_EQ(Feed("note"), "");
  EXPECT_EQ(Feed("add"), "ALREADY_EXISTS");
  Append({{"a", "3"}, {"a", "4"}});
  EXPECT_EQ(AwaitState("sink:a", "4"), "4");
  EXPECT_THAT(worker.notes,
              ElementsAre("troupe.feed:t*c 1", "troupe.feed:t*c 2", "troupe.feed:t*c 3", "troupe.feed:t*c 4"));
  Append({{"", "5"}, {"no\nID", "6"}});
  EXPECT_EQ(AwaitState("sink:_", "2"), "2");
  EXPECT_TRUE(cluster_.Eventually([&] { return Consumer().next() == 7; }));
  EXPECT_EQ(Consumer().ShortDebugString(), R"(name: "c" next: 7 feed { actor_type: "sink" method: "note" })");
}

TEST_F(FeedTest, AnInvalidTargetIsRefused) {
  Connect("n1", kSinks);
  Connect("n2", R"(types { name: "cache" methods { name: "add" } })");
  for (const char* type : {"", "sink:a", "troupe.topic", "cache"}) EXPECT_EQ(Feed("add", type), "INVALID_ARGUMENT");
  EXPECT_EQ(Feed(""), "INVALID_ARGUMENT");
}

TEST_F(FeedTest, DataThatIsNotJsonBecomesADeadLetterWithoutATurn) {
  const FakeWorker& worker = Connect("n2", kSinks);
  Feed("add");
  Append({{"a", "1"}, {"a", "{not json"}, {"a", "\xff"}, {"a", ""}, {"a", "2"}});
  EXPECT_EQ(AwaitState("sink:a", "3"), "3");
  EXPECT_EQ(worker.turns, 2);
  const std::vector<durable::pb::QueuedMessage> letters = cluster_.DeadLettersOf("sink:a").value();
  ASSERT_EQ(letters.size(), 3);
  EXPECT_EQ(letters[0].error(), "the data of message 2 in the topic t is not JSON");
  EXPECT_EQ(letters[0].call().json(), "{not json");
  EXPECT_EQ(letters[1].call().protobuf(), "\xff");
  actor::v1::GetActorStatusRequest status;
  status.set_actor("sink:a");
  EXPECT_EQ(Inspect(&ActorInspector::GetActorStatus, status).value().dead_letters(0).message().json(),
            R"("{not json")");
}

TEST_F(FeedTest, TheLargestMessagesAreDelivered) {
  Connect("n2", kSinks);
  const std::string largest = '"' + std::string(kMaxQueuedPayloadBytes - 2, 'x') + '"';
  for (int i = 0; i < 3; ++i) Append({{"a", largest}});
  Feed("note");
  EXPECT_EQ(AwaitState("sink:a", "3"), "3");
}

TEST_F(FeedTest, ASubjectWithAFullInboxHoldsUpNeitherOthersNorAppends) {
  Connect("n2", kSinks);
  ASSERT_EQ(Tell(MethodCall("sink:stuck", "throttle", "3600000")), "accepted");
  Feed("add");
  for (int i = 0; i < 15; ++i) {
    Append(Records(100, {"stuck", "1"}));
    Append({{"free", "1"}});
    ASSERT_EQ(AwaitState("sink:free", absl::StrCat(i + 1)), absl::StrCat(i + 1));
  }
  EXPECT_TRUE(cluster_.Eventually([&] { return Head("sink:stuck").inbox().size() == 1501; }));
}

// The subject's inbox has more messages than a feed's limit, and more rows than a new leader counts.
TEST_F(FeedTest, AStuckSubjectWithAHugeInboxHoldsUpNoOtherAlsoAfterARestart) {
  constexpr uint64_t kStuck = kMaxFedBacklog + 1000;
  Connect("n2", kSinks);
  ASSERT_EQ(Tell(MethodCall("sink:stuck", "throttle", "3600000")), "accepted");
  Feed("add");
  for (uint64_t sent = 0; sent < kStuck; sent += 100) Append(Records(100, {"stuck", "1"}));
  Append({{"free", "1"}});
  ASSERT_EQ(AwaitState("sink:free", "1"), "1");
  for (const auto& worker : workers_) worker->Kill();
  RestartAll();
  Connect("n2", kSinks);
  Append({{"free", "1"}});
  EXPECT_EQ(AwaitState("sink:free", "2"), "2");
  const std::string counts = absl::StrCat(kStuck + 1, " 0 0");
  EXPECT_EQ(AwaitCounts("sink", counts), counts);
  EXPECT_EQ(Consumer().feed().paused(), "");
}

TEST(FeedRoomTest, StuckMessagesDoNotCount) {
  const auto room = [](uint64_t messages, uint64_t stuck) {
    const auto found = RoomForFeeds("sink", {.messages = messages, .stuck_messages = stuck});
    return found.ok() ? found->messages : 0;
  };
  EXPECT_EQ(room(kMaxFedBacklog, 0), 0);
  EXPECT_EQ(room(kMaxFedBacklog, 1), 1);
  EXPECT_EQ(room(5 * kMaxFedBacklog, 5 * kMaxFedBacklog), kMaxFedBacklog);
  EXPECT_EQ(room(UINT64_MAX, 5 * kMaxFedBacklog), 0);
}

TEST(FeedRoomTest, StuckInboxesCountOnlyAgainstTheDisksOfAQuorumAndAnEmptyBacklogAlwaysHasRoom) {
  constexpr uint64_t kLimit = kMaxFedBacklogBytes, kPlenty = UINT64_MAX;
  const auto room = [](uint64_t bytes, uint64_t stuck, uint64_t spare, uint64_t quorum_spare) {
    const auto found = RoomForFeeds(
        "sink",
        {.bytes = bytes, .stuck_bytes = stuck, .spare_disk_bytes = spare, .quorum_spare_disk_bytes = quorum_spare});
    return found.ok() ? absl::StrCat(found->bytes) : std::string(found.status().message());
  };
  EXPECT_EQ(room(kLimit - 1, 0, kPlenty, kPlenty), "1");
  EXPECT_EQ(room(kLimit, 0, kPlenty, kPlenty), "the actor type sink has a backlog of 256 MiB or more");
  EXPECT_EQ(room(2 * kLimit, 2 * kLimit, kPlenty, kPlenty), absl::StrCat(kLimit));
  EXPECT_THAT(room(2 * kLimit, 2 * kLimit, 16 * kLimit, 16 * kLimit),
              AllOf(HasSubstr("1/8 or more of the spare disk space"), HasSubstr("stuck")));
  EXPECT_EQ(room(2 * kLimit, 2 * kLimit, 0, kPlenty), absl::StrCat(kMaxQueuedPayloadBytes));
  EXPECT_THAT(room(kLimit / 2, 0, kLimit, kPlenty), HasSubstr("1/8 or more of the spare disk space of the fullest"));
  EXPECT_EQ(room(0, 0, 0, 0), absl::StrCat(kMaxQueuedPayloadBytes));
}

class OneFullDiskFeedTest : public FeedTest {
 protected:
  void SetUp() override {
    cluster_.disk_capacities = {{"n1", 1 << 30}, {"n2", 1 << 30}, {"n3", 60 << 20}};
    FeedTest::SetUp();
  }
};

TEST_F(OneFullDiskFeedTest, ASubjectThatWaitsForARateLimitHoldsUpNoOther) {
  Connect("n2", kSinks);
  ASSERT_EQ(Tell(MethodCall("sink:stuck", "throttle", "3600000")), "accepted");
  Feed("note");
  const std::string text = '"' + std::string(20'000, 'x') + '"';
  for (int i = 0; i < 15; ++i) Append(Records(20, {"stuck", text}));
  Append({{"free", "1"}});
  EXPECT_EQ(AwaitState("sink:free", "1"), "1");
}

// Each disk has about 100 MiB to spare, of which the backlog may take an eighth.
class SmallDiskFeedTest : public FeedTest {
 protected:
  static constexpr size_t kRecordBytes = 100'000;
  static constexpr size_t kMostQueued = (16 << 20) / kRecordBytes;

  void SetUp() override {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.disk_capacities[node] = 136 << 20;
    FeedTest::SetUp();
    Connect("n2", kSinks).Kill();
  }
  void AppendLarge(int records, int subjects) {
    const std::string text = '"' + std::string(kRecordBytes, 'x') + '"';
    for (int i = 0; i < records; ++i) Append({{absl::StrCat(i % subjects), text}});
  }
};

TEST_F(SmallDiskFeedTest, RecordsStayInTheTopicUntilWorkersTakeThemAlsoAfterARestart) {
  AppendLarge(300, 10);
  Feed("note");
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_LE(CountRows("q{sink:"), kMostQueued);
  EXPECT_THAT(Consumer().feed().paused(), HasSubstr("of the spare disk space"));
  RestartAll();
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_LE(CountRows("q{sink:"), kMostQueued);
  const FakeWorker& worker = Connect("n2", kSinks);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(AwaitState(absl::StrCat("sink:", i), "30"), "30");
  EXPECT_EQ(worker.turns, 300);
  EXPECT_EQ(Consumer().feed().paused(), "");
}

TEST_F(SmallDiskFeedTest, TheInputsOfRunsThatWaitForAWorkerCountToo) {
  Connect("n2", R"(types { name: "order" durable: true workflow_keep_ms: 3600000 })").Kill();
  AppendLarge(300, 300);
  ASSERT_EQ(Feed("", "order"), "created: true");
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_THAT(CountRows("h{order:"), AllOf(testing::Gt(0), testing::Le(kMostQueued)));
  EXPECT_THAT(Consumer().feed().paused(), HasSubstr("of the spare disk space"));
  RestartAll();
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_LE(CountRows("h{order:"), kMostQueued);
}

TEST_F(SmallDiskFeedTest, ManyFeedsShareTheLimit) {
  AppendLarge(40, 1);
  for (int i = 0; i < 10; ++i) {
    OnTopic(&DurableTopics::CreateFeed, absl::StrCat("consumer: 'c", i, "' actor_type: 'sink' method: 'note'"));
  }
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_LE(CountRows("q{sink:"), kMostQueued + 10 * kMaxQueuedPayloadBytes / kRecordBytes) << "and a page each";
  Connect("n2", kSinks);
  EXPECT_EQ(AwaitState("sink:0", "400"), "400");
}

TEST_F(FeedTest, ItPausesWithAWarningUntilItsTypeOffersItsMethod) {
  Feed("hidden");
  Append({{"a", "1"}});
  const auto warns = [&](const std::string& reason) {
    const std::string warning = R"(the feed "c" of the topic "t" is paused: )" + reason;
    return cluster_.Eventually([&] { return testing::Value(Warnings(), Contains(HasSubstr(warning))); });
  };
  EXPECT_TRUE(warns("no worker or node has declared the actor type sink"));
  FakeWorker& first = Connect("n2", kSinks);
  EXPECT_TRUE(warns(R"(the actor type sink has no public method "hidden")"));
  EXPECT_EQ(Consumer().next(), 1);
  first.Kill();
  Connect("n2", R"(concurrency: 8 types { name: "sink" durable: true methods { name: "hidden" } })");
  EXPECT_EQ(AwaitState("sink:a", "1"), "1");
  cluster_.Eventually([&] { return Warnings().empty(); });
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(FeedTest, WithoutAMethodItPausesUnlessItsTypeIsAWorkflow) {
  EXPECT_EQ(Feed(""), "created: true");
  Append({{"a", "1"}});
  const FakeWorker& worker = Connect("n2", R"(types { name: "sink" durable: true methods { name: "start" } })");
  cluster_.RunFor(absl::Seconds(10));
  EXPECT_EQ(Consumer().feed().paused(),
            "no worker has declared the workflow sink, and a feed to an actor type needs a method");
  EXPECT_EQ(worker.turns, 0);
}

TEST_F(FeedTest, ARewindDeliversAgainAndADeletionEndsTheFeed) {
  Connect("n2", kSinks);
  Feed("add");
  Append({{"a", "1"}, {"a", "10"}});
  EXPECT_EQ(AwaitState("sink:a", "11"), "11");
  EXPECT_EQ(OnTopic(&DurableTopics::CommitCursor, "consumer: 'c' next: 2 rewind: true"), "cursor: 2");
  EXPECT_EQ(AwaitState("sink:a", "21"), "21");
  EXPECT_EQ(OnTopic(&DurableTopics::CommitCursor, "consumer: 'c' next: 3"), "FAILED_PRECONDITION");
  EXPECT_EQ(OnTopic(&DurableTopics::DeleteConsumer, "consumer: 'c'"), "deleted: true");
  Append({{"a", "100"}});
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_EQ(StateOf("sink:a"), "21");
}

TEST_F(FeedTest, ItSkipsWhatRetentionHasDeletedAndEndsWithItsTopic) {
  OnTopic(&DurableTopics::UpdateTopic, "max_messages: 2");
  Feed("add");
  Append({{"a", "1"}, {"a", "10"}, {"a", "100"}});
  Connect("n2", kSinks);
  EXPECT_EQ(AwaitState("sink:a", "110"), "110");
  Append({{"a", "0"}});
  EXPECT_EQ(OnTopic(&DurableTopics::DeleteTopic), "deleted: true");
  EXPECT_EQ(OnTopic(&DurableTopics::CreateTopic), "created: true");
  Append({{"a", "1000"}});
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_EQ(StateOf("sink:a"), "110");
}

TEST_F(FeedTest, EachMessageTakesEffectOnceThroughRestartsAndASplit) {
  constexpr int kRounds = 6, kSubjects = 5;
  Connect("n2", kSinks);
  Feed("add");
  for (int round = 0; round < kRounds; ++round) {
    Records records;
    for (int i = 0; i < 100; ++i) records.emplace_back(absl::StrCat("s", i % kSubjects), "1");
    Append(records);
    if (round == kRounds / 2) {
      ASSERT_TRUE(cluster_.SplitTo(cluster_.AnyNode().kv().router().map().size() + 2));
    }
    // Each round stops the nodes at another step of the delivery.
    cluster_.RunFor(absl::Milliseconds(3 * round));
    for (const auto& worker : workers_) worker->Kill();
    RestartAll();
    Connect("n2", kSinks);
  }
  const std::string sum = absl::StrCat(kRounds * 100 / kSubjects);
  for (int i = 0; i < kSubjects; ++i) EXPECT_EQ(AwaitState(absl::StrCat("sink:s", i), sum), sum);
  cluster_.RunFor(absl::Seconds(10));
  for (int i = 0; i < kSubjects; ++i) EXPECT_EQ(StateOf(absl::StrCat("sink:s", i)), sum);
}

// A recovery can lose a message between two actors, since it may keep an older state of one shard than of another.
class LossyFeedTest : public FeedTest {
 protected:
  static constexpr char kTopic[] = "troupe.topic:t";
  static constexpr char kFeed[] = "troupe.feed:t*c";

  void SetUp() override {
    FeedTest::SetUp();
    Connect("n2", kSinks);
    Feed("add");
    Append({{"a", "1"}});
    ASSERT_TRUE(cluster_.Eventually([&] { return Consumer().next() == 2 && Head(kFeed).outbox().size() == 0; }));
  }
  // Moves the mark of `target` ahead, so that it drops the sender's next `count` messages as duplicates.
  void Lose(const std::string& sender, const std::string& target, uint64_t count) {
    const uint64_t last = Head(sender).outbox().last();
    EditRow(durable::ActorKeys(target).Mark(sender), [&](std::string& value) {
      durable::pb::ExpiringRow row;
      ASSERT_TRUE(row.ParseFromString(value));
      row.set_mark(last + count);
      value = row.SerializeAsString();
    });
  }
  void ExpectThatItGoesOn() {
    Append({{"a", "10"}, {"a", "100"}});
    cluster_.RunFor(absl::Seconds(5));
    ASSERT_EQ(Consumer().next(), 2);
    Append({{"a", "1000"}});
    EXPECT_TRUE(cluster_.Eventually([&] { return Consumer().next() == 5; }, absl::Seconds(90)));
    cluster_.RunFor(absl::Seconds(5));
    EXPECT_EQ(StateOf("sink:a"), "1111");
    EXPECT_EQ(Consumer().feed().paused(), "");
  }
};

TEST_F(LossyFeedTest, ItGoesOnAfterALostRequest) {
  Lose(kTopic, kFeed, 1);
  ExpectThatItGoesOn();
}

TEST_F(LossyFeedTest, ItGoesOnAfterALostReplyWithoutRepeatingThePage) {
  Lose(kFeed, kTopic, /*count=*/3);
  ExpectThatItGoesOn();
}

TEST_F(LossyFeedTest, ItsActorForgetsItsPositionOnceItIsUnused) {
  ASSERT_TRUE(Head(kFeed).has_state());
  cluster_.ShiftWallClocks(kMarkRetention + absl::Hours(1));
  EXPECT_TRUE(cluster_.Eventually([&] { return !Head(kFeed).has_state(); }, absl::Minutes(2)));
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
