// Durable topics and state pools on three simulated nodes.
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/app.h"
#include "cluster/app/call_error.h"
#include "kvstore/actors/inspect/actor_inspector.h"
#include "kvstore/actors/reserved_types.h"
#include "kvstore/actors/virtual_runtime.h"
#include "kvstore/messaging/change_log.h"
#include "kvstore/messaging/durable_topics.h"
#include "kvstore/messaging/state_pools.h"
#include "tests/sim/actor_cluster.h"

namespace troupe::sim {
namespace {

namespace api = messaging::v1;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAreArray;

constexpr Duration kMessagingTimeout = absl::Seconds(30);

template <typename Message>
Message FromText(const std::string& text) {
  Message message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// A response in text format, or the name of the error's code.
template <typename Response>
std::string TextOf(const absl::StatusOr<Response>& response) {
  if (response.ok()) return response->ShortDebugString();
  EXPECT_TRUE(CallErrorOf(response.status()).has_value()) << response.status();
  return absl::StatusCodeToString(response.status().code());
}

// Such as "1=a 2=b next 3 skipped 0".
std::string TextOf(const absl::StatusOr<api::FetchResponse>& response) {
  if (!response.ok()) return TextOf<api::FetchResponse>(response);
  std::string text;
  for (const api::StoredMessage& message : response->messages()) {
    EXPECT_GT(message.time_ms(), 0);
    absl::StrAppend(&text, message.sequence(), "=", message.data(), " ");
  }
  return absl::StrCat(text, "next ", response->next(), " skipped ", response->skipped());
}

class DurableMessagingTest : public ::testing::Test {
 protected:
  struct NodeServices {
    explicit NodeServices(const BackingNode& node) : topics(node), pools(node) {}
    operator const DurableTopics&() const { return topics; }
    operator const StatePools&() const { return pools; }
    DurableTopics topics;
    StatePools pools;
  };
  template <typename Service, typename Request, typename Response>
  using Method = void (Service::*)(const Request&, Duration, Done<Response>) const;

  void SetUp() override {
    DurableTopics::AddActorType(app_);
    StatePools::AddActorType(app_);
    cluster_.app = &app_;
    cluster_.shards = 2;
    cluster_.max_log_bytes = 1 << 20;
    StartAll();
  }

  void StartAll() {
    ASSERT_TRUE(cluster_.StartThree());
    for (const std::string& name : cluster_.ReadyNodes()) {
      TroupeNode& node = *cluster_.node(name);
      services_.try_emplace(name, BackingNode{node.system(), node.kv().router(), node.virtual_actors()});
    }
  }

  // Requests are in text format, and go to `via_`.
  template <typename Service, typename Request, typename Response>
  Pending<Response> Begin(Method<Service, Request, Response> method, const std::string& request) {
    Pending<Response> response;
    const Service& service = services_.at(via_);
    (service.*method)(FromText<Request>(request), kMessagingTimeout, ActorCluster::Into(response));
    return response;
  }
  template <typename Service, typename Request, typename Response>
  std::string Call(Method<Service, Request, Response> method, const std::string& request) {
    return TextOf(cluster_.Await(Begin(method, request)));
  }

  // These are about the topic "t" and the pool "p".
  std::string CreateTopic(const std::string& more = "") {
    return Call(&DurableTopics::CreateTopic, "topic: 't'" + more);
  }
  std::string Fetch(const std::string& more = "") { return Call(&DurableTopics::Fetch, "topic: 't'" + more); }
  std::string Commit(const std::string& more) { return Call(&DurableTopics::CommitCursor, "topic: 't'" + more); }
  std::string Append(const std::vector<std::string>& messages, std::string more = "") {
    for (const std::string& data : messages) absl::StrAppend(&more, " messages {data: '", data, "'}");
    return Call(&DurableTopics::Append, "topic: 't'" + more);
  }
  std::string CreatePool(const std::string& more = "") {
    return Call(&StatePools::CreateStatePool, "pool: 'p'" + more);
  }
  std::string Update(const std::string& more) { return Call(&StatePools::UpdateState, "pool: 'p'" + more); }
  std::string Json(const std::string& more = "") {
    const absl::StatusOr<api::StateValue> value = cluster_.Await(Begin(&StatePools::GetState, "pool: 'p'" + more));
    return value.ok() ? value->json() : TextOf(value);
  }

  // Counts all topics and pools, on the running nodes.
  uint64_t TurnsIn(Duration duration) {
    const auto turns = [this] {
      uint64_t sum = 0;
      for (const auto& [node, services] : services_) {
        for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All()) sum += stats->turns;
      }
      return sum;
    };
    const uint64_t before = turns();
    cluster_.RunFor(duration);
    return turns() - before;
  }

  // Repeats a long poll through `via_`, as an SDK does, until one has messages. Those go to `consumed_`.
  void Consume(const std::string& request) { Consume(via_, FromText<api::FetchRequest>(request + " wait_ms: 10000")); }
  void Consume(const std::string& node, const api::FetchRequest& request) {
    services_.at(node).topics.Fetch(
        request, kMessagingTimeout, [=, this, alive = std::weak_ptr(alive_)](absl::StatusOr<api::FetchResponse> got) {
          if (alive.expired()) return;
          if (got.ok() && got->messages().empty()) {
            return cluster_.After(absl::Milliseconds(1), [=, this] { Consume(node, request); });
          }
          consumed_.push_back(TextOf(got));
        });
  }
  // A node that owns neither the actor nor is `other`.
  std::string Bystander(const std::string& actor, const std::string& other = "") {
    for (const auto& [node, services] : services_) {
      if (node != other && node != cluster_.OwnerOf(actor)) return node;
    }
    return "";
  }
  std::vector<std::string> ConsumedIn(Duration duration) {
    cluster_.RunFor(duration);
    return std::exchange(consumed_, {});
  }

  size_t ActorRows() { return cluster_.Keys(SystemKind::kActor).value().size(); }
  // Kills the owner, and continues through another node.
  void KillOwnerOf(const std::string& actor) {
    const std::string owner = cluster_.OwnerOf(actor);
    ASSERT_EQ(services_.erase(owner), 1);
    cluster_.Kill(owner);
    via_ = services_.begin()->first;
  }

  // Records values as "VERSION JSON". While `stalled_`, the watcher takes one more and then waits for `resume_`.
  std::shared_ptr<void> Watch(const std::string& more) {
    const auto take = [this](const api::StateValue& value, std::function<void()> next) {
      if (value.version() == 0) ++heartbeats_;
      if (value.version() != 0) watched_.push_back(absl::StrCat(value.version(), " ", value.json()));
      if (!stalled_) return next();
      resume_ = std::move(next);
    };
    const auto end = [this](const absl::Status& status) {
      watched_.push_back(absl::StatusCodeToString(status.code()));
    };
    return services_.at("n3").pools.WatchState(FromText<api::GetStateRequest>("pool: 'p'" + more), {take, end});
  }
  std::vector<std::string> TakeWatched() {
    cluster_.RunFor(absl::Milliseconds(500));
    return std::exchange(watched_, {});
  }

  const std::string request_id_ = " request_id {client: '0123456789abcdef' sequence: 1}";
  std::vector<std::string> watched_;
  std::vector<std::string> consumed_;
  int heartbeats_ = 0;
  bool stalled_ = false;
  App app_;
  ActorCluster cluster_{/*seed=*/1};
  std::map<std::string, NodeServices> services_;
  std::function<void()> resume_;
  std::string via_ = "n1";
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // expires before the nodes end their calls
};

TEST_F(DurableMessagingTest, MessagesAndCursorsSurviveTheOwnerAndARetryAppendsOnce) {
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
            R"(topic: "t" max_messages: 1000000 first: 1 last: 3 consumers { name: "d" next: 3 })");
}

TEST_F(DurableMessagingTest, RetentionDeletesRowsAndReportsWhatWasSkipped) {
  CreateTopic("max_messages: 2");
  Commit("consumer: 'slow' next: 1");
  Append(std::vector<std::string>(100, "old"));
  Append({"a", "b"});
  EXPECT_EQ(Fetch("consumer: 'slow'"), "101=a 102=b next 103 skipped 100");
  EXPECT_EQ(Fetch("consumer: 'new'"), "101=a 102=b next 103 skipped 0");
  EXPECT_EQ(ActorRows(), 3);  // with the head
}

TEST_F(DurableMessagingTest, DeletingATopicFreesItsRowsAndItsMessagesNeverReturn) {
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

TEST_F(DurableMessagingTest, AFetchWaitsForAMatchingMessageFromAnyNode) {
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

TEST_F(DurableMessagingTest, IdleReadersCauseNoTurnsAndLetShardsBecomeQuiescent) {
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

TEST_F(DurableMessagingTest, ACommitDoesNotWakeTheOtherConsumersOfItsTopic) {
  CreateTopic();
  for (int i = 0; i < 50; ++i) Consume(absl::StrCat("topic: 't' if_cursor: 0 consumer: 'c", i, "'"));
  cluster_.RunFor(absl::Seconds(1));
  const auto commit = Begin(&DurableTopics::CommitCursor, "topic: 't' consumer: 'other'");
  EXPECT_EQ(TurnsIn(absl::Seconds(1)), 2);  // the commit and a probe
}

TEST_F(DurableMessagingTest, AWaitingFetchGetsAMessageAfterALostReportOrANewLeader) {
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
  expect_delivery("a dead leader", absl::Milliseconds(500), [&](Name owner, Name) {
    services_.erase(owner);
    cluster_.Kill(owner);
  });

  Consume(absl::StrCat("topic: 't' from: ", next));
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(TurnsIn(absl::Seconds(15)), 0);
}

TEST_F(DurableMessagingTest, ReadersProbeALeaderThatHasNoChangeLog) {
  for (const auto& [node, services] : services_) {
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

TEST_F(DurableMessagingTest, ARewindReachesAWaitingConsumerAndItsCommitCannotUndoIt) {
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

TEST_F(DurableMessagingTest, ARewindToTheStartOfTheBatchInHandOutlastsItsCommit) {
  CreateTopic();
  Append({"a", "b"});
  EXPECT_EQ(Commit("consumer: 'c' next: 2"), "cursor: 2");
  EXPECT_THAT(Call(&DurableTopics::Fetch, "topic: 't' consumer: 'c'"), testing::EndsWith("cursor: 2 rewinds: 0"));
  EXPECT_EQ(Commit("consumer: 'c' next: 2 rewind: true"), "cursor: 2");
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 2 if_rewinds: 0"), "cursor: 2");
  EXPECT_THAT(Call(&DurableTopics::Fetch, "topic: 't' consumer: 'c'"), testing::EndsWith("cursor: 2 rewinds: 1"));
  EXPECT_EQ(Commit("consumer: 'c' next: 3 if_cursor: 2 if_rewinds: 1"), "cursor: 3");
}

TEST_F(DurableMessagingTest, InvalidTopicRequestsChangeNothing) {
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
  EXPECT_EQ(Call(&DurableTopics::DescribeTopic, "topic: 't'"), R"(topic: "t" max_messages: 1000000 first: 1)");
  EXPECT_EQ(Append({std::string(512 << 10, 'x')}), "sequence: 1");
}

TEST_F(DurableMessagingTest, ListsHaveWhatExists) {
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

TEST_F(DurableMessagingTest, AnUpdateAppliesAllOperationsOrNoneAndOnlyOnce) {
  EXPECT_EQ(Json(), "NOT_FOUND");
  EXPECT_EQ(CreatePool(R"(initial_json: '{"old": [1], "s": "x"}' quota_bytes: 60)"), "created: true");
  EXPECT_EQ(CreatePool(), "");
  const std::string update = request_id_ + R"(if_version: 1
      operations {path: ['a', 'b'] set_json: 'null'}
      operations {path: 'n' add_json: '2'}
      operations {path: 'old' remove: true}
      operations {path: ['not', 'there'] remove: true})";
  const std::string updated = R"(version: 2 sums_json: "" sums_json: "2" sums_json: "" sums_json: "")";
  EXPECT_EQ(Update(update), updated);
  KillOwnerOf("troupe.state:p");
  EXPECT_EQ(Update(update), updated);

  const std::string add = " operations {path: 'n' add_json: '1'} ";
  EXPECT_EQ(Update(add + "if_version: 1"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: 's' add_json: '1'}"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: ['s', 't'] set_json: '1'}"), "FAILED_PRECONDITION");
  EXPECT_EQ(Update(add + "operations {path: '" + std::string(40, 'k') + "' set_json: '1'}"), "OUT_OF_RANGE");
  for (const char* invalid : {"path: 'x'", "path: 'x' set_json: '{'", "path: 'x' set_json: '1\\000'", "set_json: '[]'",
                              "path: 'n' add_json: 'true'", "path: 'x' set_json: '1e999'"}) {
    EXPECT_EQ(Update(absl::StrCat(add, "operations {", invalid, "}")), "INVALID_ARGUMENT") << invalid;
  }
  EXPECT_EQ(Json(), R"({"a":{"b":null},"n":2,"s":"x"})");
  EXPECT_EQ(Json("path: ['a', 'b']"), "null");
  EXPECT_EQ(Json("path: ['s', 'b']"), "");
  EXPECT_EQ(Update("operations {remove: true}"), R"(version: 3 sums_json: "")");
  EXPECT_EQ(Json(), "{}");
}

TEST_F(DurableMessagingTest, IntegersAreExactAndNestingIsLimited) {
  EXPECT_EQ(CreatePool("initial_json: '{\"a\": 1}' quota_bytes: 6"), "OUT_OF_RANGE");
  EXPECT_EQ(CreatePool("quota_bytes: 524289"), "INVALID_ARGUMENT");
  EXPECT_EQ(CreatePool(), "created: true");
  const auto add = [&](const std::string& key, const std::string& number) {
    const std::string response = Update(absl::StrCat("operations {path: '", key, "' add_json: '", number, "'}"));
    return response.starts_with("version") ? Json("path: '" + key + "'") : response;
  };
  EXPECT_EQ(add("high", "18446744073709551614"), "18446744073709551614");
  EXPECT_EQ(add("high", "1"), "18446744073709551615");
  EXPECT_EQ(add("high", "1"), "OUT_OF_RANGE");
  EXPECT_EQ(add("low", "-9223372036854775808"), "-9223372036854775808");
  EXPECT_EQ(add("low", "-1"), "OUT_OF_RANGE");
  EXPECT_EQ(add("low", "9223372036854775809"), "1");
  EXPECT_EQ(add("low", "0.5"), "1.5");
  EXPECT_EQ(add("real", "1e308"), "1e+308");
  EXPECT_EQ(add("real", "1e308"), "OUT_OF_RANGE");

  const auto nest = [&](size_t levels) {
    return Update("operations {path: 'x' set_json: '" + std::string(levels, '[') + std::string(levels, ']') + "'}");
  };
  EXPECT_THAT(nest(63), StartsWith("version"));
  EXPECT_EQ(nest(64), "INVALID_ARGUMENT");
  EXPECT_EQ(nest(100'000), "INVALID_ARGUMENT");
}

TEST_F(DurableMessagingTest, AValueReadsBackAsWrittenOrItsErrorNamesThePath) {
  CreatePool();
  // The value of "v" afterwards, or the error.
  const auto apply = [&](const char* operation, const std::string& json) {
    const auto response = cluster_.Await(Begin(
        &StatePools::UpdateState, absl::StrCat("pool: 'p' operations {path: 'v' ", operation, ": '", json, "'}")));
    return response.ok() ? Json("path: 'v'") : std::string(response.status().message());
  };
  const std::pair<const char*, const char*> kept[] = {{"1.10", "1.1"},
                                                      {"-0.000", "-0.0"},
                                                      {"0.30000000000000004", "0.30000000000000004"},
                                                      {"0.10000000000000001", "0.1"},
                                                      {"5.684341886080802e-14", "5.684341886080802e-14"},
                                                      {"5E-324", "5e-324"},
                                                      {"20000000000000000000.0", "2e+19"},
                                                      {R"([{"a":1},{"a":{"a":2}}])", R"([{"a":1},{"a":{"a":2}}])"}};
  for (const auto& [json, stored] : kept) EXPECT_EQ(apply("set_json", json), stored);
  for (const char* number : {"20000000000000000001", "18446744073709551616", "-9223372036854775809", "1e-400", "1e999",
                             "9007199254740993.0", "3.141592653589793238", R"("\\ud800")"}) {
    EXPECT_THAT(apply("set_json", absl::StrCat(R"({"a": 1, "b": [[], 0, )", number, "]}")),
                HasSubstr(R"(at "v.b[2]")"));
    EXPECT_THAT(apply("add_json", number), HasSubstr(R"(at "v")"));
  }
  EXPECT_THAT(apply("set_json", R"({"a": {"k": 1, "k": 2}})"), HasSubstr(R"(the key at "v.a.k" occurs twice)"));
  EXPECT_EQ(Call(&StatePools::CreateStatePool, R"(pool: 'q' initial_json: '{"wei": 20000000000000000001}')"),
            "INVALID_ARGUMENT");

  const auto sum = [&](const char* first, const char* second) {
    apply("set_json", first);
    return apply("add_json", second);
  };
  EXPECT_EQ(sum("0.1", "1"), "1.1");
  EXPECT_EQ(sum("2e19", "4096"), "2.0000000000000004e+19");
  EXPECT_EQ(sum("1.0", "1e-20"), "1.0");
  // Release 0.3 stored 2e19 for a big integer.
  const std::pair<const char*, const char*> lossy[] = {
      {"2e19", "1"}, {"2e19", "1.0"}, {"9007199254740993", "0.0"}, {"9007199254740991", "0.5"}};
  for (const auto& [first, second] : lossy) {
    EXPECT_THAT(sum(first, second), ::testing::AllOf(StartsWith("loss of precision"), HasSubstr(R"(at "v")")));
  }
}

TEST_F(DurableMessagingTest, AWatchSendsChangesOfItsPathAndEndsWithThePool) {
  CreatePool();
  const std::shared_ptr<void> watch = Watch("path: 'n'");
  EXPECT_THAT(TakeWatched(), ElementsAre("1 "));
  const std::string add = "operations {path: 'n' add_json: '1'}";
  Update(add);
  EXPECT_THAT(TakeWatched(), ElementsAre("2 1"));
  Update("operations {path: 'other' set_json: '1'}");
  cluster_.RunFor(absl::Seconds(4));
  EXPECT_THAT(TakeWatched(), IsEmpty());
  EXPECT_EQ(heartbeats_, 2);

  stalled_ = true;
  Update(add);
  EXPECT_THAT(TakeWatched(), ElementsAre("4 2"));
  for (int i = 0; i < 3; ++i) Update(add);
  EXPECT_THAT(TakeWatched(), IsEmpty());
  stalled_ = false;
  resume_();
  EXPECT_THAT(TakeWatched(), ElementsAre("7 5"));

  stalled_ = true;
  Update(add);
  TakeWatched();
  EXPECT_EQ(Call(&StatePools::DeleteStatePool, "pool: 'p'"), "deleted: true");
  CreatePool();
  resume_();
  EXPECT_THAT(TakeWatched(), ElementsAre("NOT_FOUND"));
  EXPECT_EQ(Call(&StatePools::GetState, "pool: 'p'"), R"(version: 10 json: "{}")");
}

TEST_F(DurableMessagingTest, WatchersShareProbesWhichEndWithTheLastOfThem) {
  CreatePool();
  const auto turns_of_an_update = [&] {
    const auto update = Begin(&StatePools::UpdateState, "pool: 'p' operations {path: 'n' add_json: '1'}");
    return TurnsIn(absl::Seconds(3));
  };
  std::vector<std::shared_ptr<void>> watches(20);
  for (std::shared_ptr<void>& watch : watches) watch = Watch("");
  EXPECT_EQ(TakeWatched().size(), 20);
  EXPECT_EQ(TurnsIn(absl::Seconds(3)), 0);
  EXPECT_EQ(turns_of_an_update(), 1 + 1 + 20);  // with a probe, and each watcher's read
  watches.clear();
  cluster_.RunFor(absl::Seconds(3));
  EXPECT_EQ(turns_of_an_update(), 1);
}

TEST_F(DurableMessagingTest, AValueWaitsBehindAHeartbeatAndAWatcherThatReadsNothingIsEnded) {
  CreatePool();
  const std::shared_ptr<void> watch = Watch("path: 'n'");
  TakeWatched();
  stalled_ = true;
  cluster_.RunFor(absl::Seconds(10));
  Update("operations {path: 'n' add_json: '1'}");
  EXPECT_THAT(TakeWatched(), IsEmpty());
  EXPECT_EQ(heartbeats_, 1);
  std::exchange(resume_, nullptr)();
  EXPECT_THAT(TakeWatched(), ElementsAre("2 1"));
  std::exchange(resume_, nullptr)();
  cluster_.RunFor(absl::Seconds(65));
  EXPECT_THAT(TakeWatched(), ElementsAre("RESOURCE_EXHAUSTED"));
}

TEST_F(DurableMessagingTest, TheActorServicesNeitherCallNorShowThem) {
  CreateTopic();
  CreatePool();
  const actor::v1::Call call = CallTo("troupe.state:p", FromText<api::DeleteStatePoolRequest>("pool: 'p'"));
  Pending<actor::v1::Reply> reply;
  cluster_.BeginAsk("n1", call, kMessagingTimeout, ActorCluster::Into(reply));
  EXPECT_EQ(TextOf(cluster_.Await(reply)), "UNIMPLEMENTED");
  cluster_.BeginTell("n1", call, kMessagingTimeout, ActorCluster::Into(reply));
  EXPECT_EQ(TextOf(cluster_.Await(reply)), "UNIMPLEMENTED");

  TroupeNode& node = cluster_.AnyNode();
  ActorInspector inspector(node.cluster(), node.kv().router(), node.virtual_actors());
  const auto inspect = [&]<typename Request, typename Response>(
                           void (ActorInspector::*method)(const Request&, Duration, Done<Response>), const char* text) {
    Pending<Response> pending;
    (inspector.*method)(FromText<Request>(text), kMessagingTimeout, ActorCluster::Into(pending));
    const absl::StatusOr<Response> response = cluster_.Await(pending);
    return response.ok() ? response->ShortDebugString() : response.status().ToString();
  };
  EXPECT_EQ(inspect(&ActorInspector::ListTypes, ""), "");
  EXPECT_EQ(inspect(&ActorInspector::ListVirtualActors, ""), "");
  EXPECT_THAT(inspect(&ActorInspector::DescribeActor, "actor: 'troupe.state:p'"), HasSubstr("use the service"));
  EXPECT_THAT(inspect(&ActorInspector::ReadEvents, "actor: 'troupe.topic:t'"), HasSubstr("use the service"));
}

}  // namespace
}  // namespace troupe::sim
