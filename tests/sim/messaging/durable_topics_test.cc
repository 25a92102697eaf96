// Durable topics on three simulated nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/reserved_types.h"
#include "durable/messaging/change_log.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAreArray;

using DurableTopicTest = MessagingFixture;

TEST_F(DurableTopicTest, MessagesAndCursorsSurviveTheOwnerAndARetryAppendsOnce) {
  EXPECT_EQ(Append({"lost"}), "NOT_FOUND");
  EXPECT_EQ(CreateTopic(), "created: true");
  EXPECT_EQ(CreateTopic("max_messages: 1"), "");
  EXPECT_EQ(Append({"a", "b"}), "sequence: 1");
  EXPECT_EQ(Fetch("consumer: 'c' max_messages: 1"), "1=a next 2 skipped 0");
  EXPECT_EQ(Commit("consumer: 'c' next: 2"), "cursor: 2");
  EXPECT_EQ(Append({"c"}, request_id_), "sequence: 3");
  EXPECT_EQ(Commit("consumer: 'd' next: 4"), "cursor: 4");

  KillOwnerOf("troupe.topic:t");
  EXPECT_EQ(Append({"c"}, request_id_), "sequence: 3");
  EXPECT_EQ(Fetch("consumer: 'c'"), "2=b 3=c next 4 skipped 0");
  EXPECT_EQ(Commit("consumer: 'd' next: 1"), "cursor: 4");
  EXPECT_EQ(Fetch("consumer: 'd'"), "next 4 skipped 0");
  EXPECT_EQ(Commit("consumer: 'd' next: 3 rewind: true"), "cursor: 3");
  EXPECT_EQ(Call(&DurableTopics::DeleteConsumer, "topic: 't' consumer: 'c'"), "deleted: true");
  EXPECT_EQ(Call(&DurableTopics::DeleteConsumer, "topic: 't' consumer: 'c'"), "");
  EXPECT_EQ(Call(&DurableTopics::DescribeTopic, "topic: 't'"),
            R"(topic: "t" max_messages: 1000000 first: 1 last: 3 consumers { name: "d" next: 3 rewinds: 1 } bytes: 3)"
            " keeps_unread: true");
}

TEST_F(DurableTopicTest, RetentionDeletesRowsAndReportsWhatWasSkipped) {
  CreateTopic("max_messages: 2");
  Commit("consumer: 'slow' next: 1");
  Append(std::vector<std::string>(100, "old"));
  Append({"a", "b"});
  EXPECT_EQ(Fetch("consumer: 'slow'"), "101=a 102=b next 103 skipped 100");
  EXPECT_EQ(Fetch("consumer: 'new'"), "101=a 102=b next 103 skipped 0");
  EXPECT_EQ(ActorRows(), 2);  // with the head
}

TEST_F(DurableTopicTest, RetentionHidesAPartOfASharedRowAndDeletesItWithItsLastMessage) {
  CreateTopic("max_messages: 2");
  Append({"a", "b", "c"});
  EXPECT_EQ(Fetch("from: 1"), "2=b 3=c next 4 skipped 1");
  Append({"d"});
  EXPECT_EQ(Fetch("from: 1"), "3=c 4=d next 5 skipped 2");
  EXPECT_EQ(ActorRows(), 3);
  Append({"e"});
  EXPECT_EQ(Fetch("from: 1"), "4=d 5=e next 6 skipped 3");
  EXPECT_EQ(ActorRows(), 3);
}

TEST_F(DurableTopicTest, ItsJournalIsReadFromTheOldestMessageThatIsKept) {
  CreateTopic("max_messages: 2");
  for (int i = 0; i < 3; ++i) Append(std::vector<std::string>(100, "m"));
  TroupeNode& node = *cluster_.node("n1");
  const Instant deadline = node.system().executor().Now() + kMessagingTimeout;
  Pending<EventPage> pending;
  node.virtual_actors()
      .runner()
      .Start(durable::ReadEvents(node.kv().router(), "troupe.topic:t", /*from=*/1, /*limit=*/10, deadline), deadline)
      .Then(ActorCluster::Into(pending));
  const absl::StatusOr<EventPage> page = cluster_.Await(pending);
  ASSERT_TRUE(page.ok()) << page.status();
  ASSERT_EQ(page->events.size(), 2);
  EXPECT_EQ(page->events.front().sequence(), 299);
}

class SharedTopicRowsTest : public MessagingFixture {
 protected:
  // Each message is its sequence number.
  void AppendNumbers(int first, int count) {
    std::vector<std::string> messages(static_cast<size_t>(count));
    for (std::string& message : messages) message = absl::StrCat(first++);
    Append(messages);
  }
};

TEST_F(SharedTopicRowsTest, TheMessagesOfAnAppendShareRowsAndAFetchMayBeginAnywhere) {
  CreateTopic();
  for (int i = 1; i <= 10; ++i) AppendNumbers(i, 1);
  EXPECT_EQ(ActorRows(), 11);
  AppendNumbers(11, 100);
  AppendNumbers(111, 3);
  EXPECT_EQ(ActorRows(), 14);
  for (int from = 1; from < 113; ++from) {
    EXPECT_EQ(Fetch(absl::StrCat("max_messages: 2 from: ", from)),
              absl::StrCat(from, "=", from, " ", from + 1, "=", from + 1, " next ", from + 2, " skipped 0"));
  }
}

TEST_F(DurableTopicTest, DeletingATopicFreesItsRowsAndItsMessagesNeverReturn) {
  for (const bool recreate : {false, true}) {
    CreateTopic();
    Commit("consumer: 'c'");
    for (int i = 0; i < 7; ++i) Append(std::vector<std::string>(100, "old"));
    EXPECT_EQ(Call(&DurableTopics::DeleteTopic, "topic: 't'"), "deleted: true");
    EXPECT_EQ(Fetch(), "NOT_FOUND");
    if (recreate) {
      CreateTopic();
      EXPECT_EQ(Append({"new"}), "sequence: 1403");
    }
    KillOwnerOf("troupe.topic:t");
    StartAll();
    // The head and the latest event remain.
    EXPECT_TRUE(cluster_.Eventually([&] { return ActorRows() == 2; }));
  }
  EXPECT_EQ(Fetch("from: 1"), "1403=new next 1404 skipped 1402");
  EXPECT_EQ(Fetch("consumer: 'c'"), "1403=new next 1404 skipped 0");
  EXPECT_EQ(cluster_.HeadOf("troupe.topic:t")->head.dead_letters(), 0);
  EXPECT_TRUE(cluster_.Eventually([&] { return cluster_.HeadOf("troupe.topic:t")->head.reminders().empty(); }));
}

TEST_F(DurableTopicTest, AFetchWaitsForAMatchingMessageFromAnyNode) {
  CreateTopic();
  uint64_t next = 1;
  for (const std::string_view writer : {"n1", "n1", "n1", "n2"}) {
    via_ = "n1";
    const auto fetch =
        Begin(&DurableTopics::Fetch, absl::StrCat("topic: 't' filter: 'eu.*' wait_ms: 9000 from: ", next));
    via_ = writer;
    Append({"no subject"}, "messages {subject: 'us.paid'}");
    cluster_.RunFor(absl::Milliseconds(1000 + 11 * next));
    EXPECT_FALSE(fetch->has_value());
    Append({}, "messages {subject: 'eu.paid' data: 'x'}");
    cluster_.RunFor(absl::Milliseconds(30));
    ASSERT_TRUE(fetch->has_value()) << writer;
    next += 3;
    EXPECT_EQ(TextOf(**fetch), absl::StrCat(next - 1, "=x next ", next, " skipped 0"));
  }
  const Instant began = cluster_.Now();
  EXPECT_EQ(Fetch("filter: 'asia.#' wait_ms: 3000"), "next 13 skipped 0");
  EXPECT_GE(cluster_.Now() - began, absl::Seconds(3));
  const auto fetch = Begin(&DurableTopics::Fetch, "topic: 't' from: 13 wait_ms: 9000");
  via_ = "n3";
  Call(&DurableTopics::DeleteTopic, "topic: 't'");
  EXPECT_EQ(TextOf(cluster_.Await(fetch)), "NOT_FOUND");
}

TEST_F(DurableTopicTest, IdleReadersCauseNoTurnsAndLetShardsBecomeQuiescent) {
  const auto raft_bytes_in = [&](Duration duration) {
    const uint64_t before = cluster_.network().bytes_sent(Lane::kRaft);
    cluster_.RunFor(duration);
    return cluster_.network().bytes_sent(Lane::kRaft) - before;
  };
  CreatePool();
  for (int i = 0; i < 30; ++i) Call(&DurableTopics::CreateTopic, absl::StrCat("topic: 't", i, "'"));
  cluster_.RunFor(absl::Seconds(5));
  const uint64_t without_readers = raft_bytes_in(absl::Seconds(20));

  const std::shared_ptr<void> watch = Watch("");
  for (int i = 0; i < 30; ++i) {
    via_ = absl::StrCat("n", 1 + i % 3);
    Consume(absl::StrCat("topic: 't", i, "' consumer: 'c' ", i % 2 == 0 ? "from: 1 if_cursor: 0" : ""));
  }
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_LE(raft_bytes_in(absl::Seconds(20)), without_readers * 11 / 10);
  heartbeats_ = 0;
  EXPECT_EQ(TurnsIn(absl::Seconds(30)), 0);
  EXPECT_EQ(heartbeats_, 15);

  via_ = "n1";
  for (int i = 0; i < 30; ++i) Call(&DurableTopics::Append, absl::StrCat("topic: 't", i, "' messages {data: 'a'}"));
  EXPECT_EQ(ConsumedIn(absl::Milliseconds(30)), std::vector<std::string>(30, "1=a next 2 skipped 0"));
  Update("operations {path: 'n' add_json: '1'}");
  EXPECT_THAT(TakeWatched(), ElementsAre("1 {}", R"(2 {"n":1})"));
}

TEST_F(DurableTopicTest, ACommitDoesNotWakeTheOtherConsumersOfItsTopic) {
  CreateTopic();
  for (int i = 0; i < 50; ++i) Consume(absl::StrCat("topic: 't' if_cursor: 0 consumer: 'c", i, "'"));
  cluster_.RunFor(absl::Seconds(1));
  const auto commit = Begin(&DurableTopics::CommitCursor, "topic: 't' consumer: 'other'");
  EXPECT_EQ(TurnsIn(absl::Seconds(1)), 2);  // the commit and a probe
}

TEST_F(DurableTopicTest, AWaitingFetchGetsAMessageAfterALostReportOrANewLeader) {
  const std::string actor = "troupe.topic:t";
  CreateTopic();
  int next = 1;
  const auto expect_delivery = [&](const char* after, Duration within, const auto& fault) {
    const std::string owner = cluster_.OwnerOf(actor), reader = Bystander(actor);
    via_ = reader;
    Consume(absl::StrCat("topic: 't' from: ", next));
    cluster_.RunFor(absl::Seconds(11));
    via_ = Bystander(actor, reader);
    fault(owner, reader);
    EXPECT_EQ(Append({"x"}), absl::StrCat("sequence: ", next)) << after;
    EXPECT_THAT(ConsumedIn(within), ElementsAre(absl::StrCat(next, "=x next ", next + 1, " skipped 0"))) << after;
    ++next;
    cluster_.RunFor(absl::Seconds(20));
  };
  using Name = const std::string&;
  expect_delivery("a lost report", absl::Seconds(1), [&](Name owner, Name reader) {
    cluster_.network().Cut(owner, reader);
    cluster_.After(absl::Milliseconds(100), [=, this] {
      cluster_.network().BreakConnections(owner, reader);
      cluster_.Heal();
    });
  });
  expect_delivery("a frozen leader", absl::Milliseconds(500),
                  [&](Name owner, Name) { cluster_.Freeze(owner, absl::Seconds(8)); });
  expect_delivery("a dead leader", absl::Milliseconds(500), [&](Name owner, Name) { cluster_.Kill(owner); });

  Consume(absl::StrCat("topic: 't' from: ", next));
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(TurnsIn(absl::Seconds(15)), 0);
}

TEST_F(DurableTopicTest, ReadersProbeALeaderThatHasNoChangeLog) {
  for (const std::string& node : cluster_.ReadyNodes()) {
    ChangeLog::Find(cluster_.node(node)->cluster(), kTopicActorType, node)->Stop();
  }
  CreateTopic();
  for (int i = 0; i < 20; ++i) Consume("topic: 't'");
  cluster_.RunFor(absl::Seconds(11));
  EXPECT_THAT(TurnsIn(absl::Seconds(3)), ::testing::AllOf(::testing::Gt(0), ::testing::Le(30)));
  via_ = "n2";
  Append({"a"});
  EXPECT_EQ(ConsumedIn(absl::Milliseconds(250)), std::vector<std::string>(20, "1=a next 2 skipped 0"));
}

TEST_F(DurableTopicTest, ARewindReachesAWaitingConsumerAndItsCommitCannotUndoIt) {
  CreateTopic();
  Append({"a", "b"});
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 1"), "cursor: 0");
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 0"), "cursor: 3");
  // The first wait begins with a read, and later ones do not.
  for (const int seconds : {1, 11}) {
    via_ = "n1";
    Consume("topic: 't' consumer: 'c' from: 3 if_cursor: 3");
    Consume("topic: 't' consumer: 'c'");
    EXPECT_THAT(ConsumedIn(absl::Seconds(seconds)), IsEmpty());
    via_ = "n2";
    EXPECT_EQ(Commit("consumer: 'c' next: 2 rewind: true"), "cursor: 2");
    EXPECT_EQ(ConsumedIn(absl::Milliseconds(30)), std::vector<std::string>(2, "2=b next 3 skipped 0"));
    EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 3"), "cursor: 2");
    EXPECT_EQ(Fetch("consumer: 'c' from: 3"), "next 3 skipped 0");
    EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 2"), "cursor: 3");
  }
  // A cursor that has moved ends the wait even if there is no message.
  const auto fetch = Begin(&DurableTopics::Fetch, "topic: 't' consumer: 'c' from: 1 if_cursor: 1 wait_ms: 9000");
  cluster_.RunFor(absl::Milliseconds(100));
  ASSERT_TRUE(fetch->has_value());
  EXPECT_EQ((*fetch)->value().ShortDebugString(), "next: 3 cursor: 3 rewinds: 2");
}

TEST_F(DurableTopicTest, ARewindToTheStartOfTheBatchInHandOutlastsItsCommit) {
  CreateTopic();
  Append({"a", "b"});
  EXPECT_EQ(Commit("consumer: 'c' next: 2"), "cursor: 2");
  const auto fetch = [&] { return cluster_.Await(Begin(&DurableTopics::Fetch, "topic: 't' consumer: 'c'")).value(); };
  EXPECT_TRUE(fetch().has_rewinds());
  EXPECT_EQ(Commit("consumer: 'c' next: 2 rewind: true"), "cursor: 2");
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 2 if_rewinds: 0"), "cursor: 2");
  EXPECT_EQ(fetch().rewinds(), 1U);
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 2 if_rewinds: 1"), "cursor: 3");
}

TEST_F(DurableTopicTest, InvalidTopicRequestsChangeNothing) {
  EXPECT_EQ(Call(&DurableTopics::CreateTopic, "topic: 'a.*'"), "INVALID_ARGUMENT");
  EXPECT_EQ(Call(&DurableTopics::ListTopics, "page_token: 'junk'"), "INVALID_ARGUMENT");
  CreateTopic();
  EXPECT_EQ(Append({}), "INVALID_ARGUMENT");
  EXPECT_EQ(Append(std::vector<std::string>(101, "x")), "INVALID_ARGUMENT");
  EXPECT_EQ(Append({"fine"}, "messages {subject: 'a..b'}"), "INVALID_ARGUMENT");
  EXPECT_EQ(Append({std::string(512 << 10, 'x'), "y"}), "OUT_OF_RANGE");
  EXPECT_EQ(Fetch("filter: 'a*'"), "INVALID_ARGUMENT");
  EXPECT_EQ(Commit("next: 1"), "INVALID_ARGUMENT");
  EXPECT_EQ(Commit("consumer: 'c' next: 2"), "OUT_OF_RANGE");
  EXPECT_EQ(Call(&DurableTopics::DescribeTopic, "topic: 't'"),
            R"(topic: "t" max_messages: 1000000 first: 1 bytes: 0 keeps_unread: true)");
  EXPECT_EQ(Append({std::string(512 << 10, 'x')}), "sequence: 1");
}

TEST_F(DurableTopicTest, ListsHaveWhatExists) {
  std::vector<std::string> expected;
  for (int i = 0; i < 30; ++i) {
    Call(&DurableTopics::CreateTopic, absl::StrCat("topic: '", expected.emplace_back(absl::StrCat("t.", i)), "'"));
  }
  CreateTopic();
  Call(&DurableTopics::DeleteTopic, "topic: 't'");
  EXPECT_EQ(Call(&DurableTopics::DeleteTopic, "topic: 'never'"), "");
  std::vector<std::string> listed;
  std::string token;
  do {
    const auto page = cluster_.Await(Begin(&DurableTopics::ListTopics, "page_token: '" + token + "'")).value();
    for (const api::TopicInfo& topic : page.topics()) listed.push_back(topic.topic());
    token = page.next_page_token();
  } while (!token.empty());
  EXPECT_THAT(listed, UnorderedElementsAreArray(expected));

  CreatePool("initial_json: '{ \"a\": 1 }' quota_bytes: 50");
  EXPECT_EQ(Call(&StatePools::ListStatePools, ""), R"(pools { pool: "p" version: 1 bytes: 7 quota_bytes: 50 })");
  Call(&StatePools::DeleteStatePool, "pool: 'p'");
  EXPECT_EQ(Call(&StatePools::ListStatePools, ""), "");
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
