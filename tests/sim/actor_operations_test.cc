// The catalog of durable types, their counts and warnings, dead letters, blocked inboxes, and the deletion of actors.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "durable/actors/virtual_runtime.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/service/system_rows.h"
#include "tests/sim/worker_fixture.h"

namespace troupe::sim {
namespace {

namespace api = actor::v1;
using absl::Seconds;
using absl::StatusCode;
using absl::StrCat;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ActorOperationsTest : public WorkerFixture {
 protected:
  ActorOperationsTest() { world_.options.retry.max_attempts = 1; }

  template <typename Request, typename Response>
  using Method = void (ActorInspector::*)(const Request&, Duration, Done<Response>);

  template <typename Request, typename Response>
  Pending<Response> BeginInspect(Method<Request, Response> method, const Request& request, TroupeNode& node) {
    ActorInspector inspector(node.cluster(), node.kv().router(), node.virtual_actors());
    Pending<Response> pending;
    (inspector.*method)(request, Seconds(20), ActorCluster::Into(pending));
    return pending;
  }
  template <typename Request, typename Response>
  absl::StatusOr<Response> Inspect(Method<Request, Response> method, const Request& request) {
    return cluster_.Await(BeginInspect(method, request, cluster_.AnyNode()));
  }

  // Without a name if it is not listed.
  api::VirtualTypeInfo Type(const std::string& name) {
    const api::ListTypesResponse listed = Inspect(&ActorInspector::ListTypes, api::ListTypesRequest()).value();
    const auto found = std::ranges::find(listed.types(), name, &api::VirtualTypeInfo::name);
    return found == listed.types().end() ? api::VirtualTypeInfo() : *found;
  }
  // Waits for "BACKLOG DEAD_LETTERS SUSPENDED", and gives the counts that the type has then.
  std::string AwaitCounts(const std::string& name, const std::string& expected) {
    std::string counts;
    cluster_.Eventually([&] {
      const api::VirtualTypeInfo type = Type(name);
      counts = StrCat(type.backlog(), " ", type.dead_letters(), " ", type.suspended(), type.incomplete() ? "+" : "");
      return counts == expected;
    });
    return counts;
  }
  cluster::v1::GetStatusResponse Status() {
    Pending<cluster::v1::GetStatusResponse> status;
    cluster_.AnyNode().cluster_service().GetStatus({}, ActorCluster::kTimeout, ActorCluster::Into(status));
    return cluster_.Await(status).value();
  }
  std::vector<std::string> Warnings() {
    const cluster::v1::GetStatusResponse status = Status();
    std::vector<std::string> warnings;
    for (const cluster::v1::Problem& warning : status.warnings()) warnings.push_back(warning.summary());
    return warnings;
  }

  // A sequence number of 0 means no request ID.
  static api::DeleteActorRequest DeletionOf(const std::string& actor, uint64_t sequence = 0) {
    api::DeleteActorRequest request;
    request.set_actor(actor);
    if (sequence != 0) *request.mutable_request_id() = CallIdOf(/*client=*/9, sequence, /*first_unacked=*/1);
    return request;
  }
  absl::StatusOr<bool> Delete(const std::string& actor, uint64_t sequence = 0) {
    const auto response = Inspect(&ActorInspector::DeleteActor, DeletionOf(actor, sequence));
    return response.ok() ? absl::StatusOr<bool>(response->deleted()) : response.status();
  }
  absl::StatusOr<bool> Forget(const std::string& type) {
    api::ForgetTypeRequest request;
    request.set_type(type);
    const auto response = Inspect(&ActorInspector::ForgetType, request);
    return response.ok() ? absl::StatusOr<bool>(response->forgotten()) : response.status();
  }
  // Gives the sums of all pages.
  api::ReplayDeadLettersResponse ReplayProbes(bool discard = false) {
    api::ReplayDeadLettersRequest request;
    request.set_type("probe");
    request.set_all(true);
    request.set_discard(discard);
    api::ReplayDeadLettersResponse sum;
    do {
      const api::ReplayDeadLettersResponse page = Inspect(&ActorInspector::ReplayDeadLetters, request).value();
      sum.set_count(sum.count() + page.count());
      sum.set_skipped(sum.skipped() + page.skipped());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return sum;
  }
  api::QueueInfo InboxOf(const std::string& actor) {
    api::DescribeActorRequest request;
    request.set_actor(actor);
    return Inspect(&ActorInspector::DescribeActor, request).value().inbox();
  }
  bool AwaitBlocked(const std::string& type, uint64_t actors) {
    return cluster_.Eventually([&] { return Type(type).blocked() == actors; }, Seconds(60));
  }
  static api::ReplayDeadLettersRequest SkipOf(const std::string& actor, uint64_t number) {
    api::ReplayDeadLettersRequest request;
    request.set_actor(actor);
    request.set_skip(number);
    return request;
  }
  // The number of dead letters that it has made, or the error's code. 0 stands for the first message.
  std::string Skip(const std::string& actor, uint64_t number = 0) {
    const auto skipped = Inspect(&ActorInspector::ReplayDeadLetters,
                                 SkipOf(actor, number == 0 ? InboxOf(actor).first_number() : number));
    return skipped.ok() ? StrCat(skipped->count()) : absl::StatusCodeToString(skipped.status().code());
  }
  std::vector<std::string> List(api::ListVirtualActorsRequest request) {
    std::vector<std::string> names;
    do {
      const api::ListVirtualActorsResponse page = Inspect(&ActorInspector::ListVirtualActors, request).value();
      EXPECT_EQ(page.summaries_size(), request.sorted() ? page.actors_size() : 0);
      names.insert(names.end(), page.actors().begin(), page.actors().end());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return names;
  }

  // Sends messages from probe:sender, which fail while the world is broken.
  void SendFragile(const std::string& actor, size_t count) {
    for (size_t sent = 0; sent < count; sent += kMaxTurnRows) {
      const std::string send = StrCat("sends { actor: '", actor, "' act { append: 'x' fragile: true } }");
      ASSERT_EQ(Act("probe:sender", Repeated(send, std::min(count - sent, kMaxTurnRows))), "") << last_error_;
      ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:sender").outbox().size() == 0; }));
    }
  }
  void KillWorker(FakeWorker& worker) {
    worker.Kill();
    cluster_.RunFor(Seconds(2));
  }
  // Both grow with any work of the shards.
  std::pair<uint64_t, uint64_t> RevisionsAndReads() {
    const auto states = cluster_.Await(cluster_.AnyNode().kv().router().States(ActorCluster::kTimeout)).value();
    std::pair<uint64_t, uint64_t> sums;
    for (const auto& state : states) sums = {sums.first + state.value().revision, sums.second + state.value().reads};
    return sums;
  }
};

TEST_F(ActorOperationsTest, ATypeWithoutAWorkerOutlivesARestartUntilItIsForgotten) {
  FakeWorker& worker = Connect("n2", StrCat("client: 'w1' ", kTally));
  ASSERT_EQ(Type("tally").workers_size(), 1);
  EXPECT_EQ(Type("tally").workers(0).client() + Type("tally").workers(0).node(), "w1n2");
  EXPECT_THAT(std::string(Forget("tally").status().message()), HasSubstr("is hosted on n2"));
  worker.Kill();
  RestartAll();
  for (const char* node : {"n1", "n2", "n3"}) {
    via_ = node;
    EXPECT_EQ(Tell(MethodCall("tally:a", "add", "1")), "accepted") << node;
    EXPECT_EQ(Tell(MethodCall("tally:a", "ad", "1")), "UNKNOWN_MESSAGE NOT_DELIVERED") << node;
  }
  const api::VirtualTypeInfo type = Type("tally");
  EXPECT_TRUE(type.durable());
  EXPECT_EQ(type.messages_size(), 3);
  EXPECT_EQ(type.hosts_size() + type.workers_size(), 0);
  EXPECT_FALSE(Connect("n1", R"(types { name: "tally" methods { name: "m" } })").opened);

  EXPECT_THAT(std::string(Forget("tally").status().message()), HasSubstr("such as \"tally:a\""));
  EXPECT_TRUE(Delete("tally:a").value());
  EXPECT_TRUE(Forget("tally").value());
  EXPECT_FALSE(Forget("tally").value());
  for (const char* when : {"at once", "after a restart"}) {
    cluster_.RunFor(Seconds(5));
    EXPECT_EQ(Type("tally").name(), "") << when;
    EXPECT_EQ(Tell(MethodCall("tally:a", "add", "1")), "UNKNOWN_ACTOR NOT_DELIVERED") << when;
    RestartAll();
  }
}

TEST_F(ActorOperationsTest, ANodeThatMissedADeclarationReadsItWhenItIsNeeded) {
  cluster_.network().Cut("n2:7101", "n3:7101");
  cluster_.network().Cut("n3:7101", "n2:7101");
  cluster_.RunFor(Seconds(10));
  FakeWorker& worker = Connect("n2");
  cluster_.RunFor(Seconds(10));
  KillWorker(worker);
  cluster_.Kill("n2");
  cluster_.RunFor(Seconds(10));
  via_ = "n3";
  EXPECT_EQ(Tell(MethodCall("tally:a", "add", "1")), "accepted") << last_error_;
}

TEST_F(ActorOperationsTest, ADeclarationIsWrittenOnlyWhenItChanges) {
  KillWorker(Connect("n1"));
  const uint64_t revisions = RevisionsAndReads().first;
  KillWorker(Connect("n2"));
  EXPECT_EQ(RevisionsAndReads().first, revisions);
  KillWorker(Connect("n3", R"(types { name: "tally" durable: true methods { name: "other" } })"));
  EXPECT_EQ(RevisionsAndReads().first, revisions + 1);
  EXPECT_EQ(Type("tally").messages(0).name(), "other");
}

TEST_F(ActorOperationsTest, ATypeWithStoredActorsIsFoundWithoutADeclaration) {
  Act("probe:a", "append: 'a'");
  ASSERT_THAT(cluster_.Keys(SystemKind::kActorType).value(), IsEmpty()) << "every node hosts it";
  hosts_.clear();
  RestartAll();
  EXPECT_TRUE(cluster_.Eventually([&] { return Type("probe").durable(); }));
  EXPECT_EQ(Tell(ActCall("probe:a", "append: 'b'")), "accepted");
}

TEST_F(ActorOperationsTest, TheNumberOfTypesIsLimited) {
  constexpr size_t kPerWorker = 64;
  for (size_t first = 0; first < durable::kMaxDurableTypes; first += kPerWorker) {
    std::string open;
    for (size_t i = first; i < first + kPerWorker; ++i) {
      absl::StrAppend(&open, "types { name: 't", i, "' durable: true methods { name: 'm' } }");
    }
    FakeWorker& worker = Connect(first < durable::kMaxDurableTypes / 2 ? "n1" : "n2", open);
    ASSERT_TRUE(worker.opened);
    KillWorker(worker);
  }
  EXPECT_THAT(std::string(Connect("n3").ended.value().message()), HasSubstr("troupe actor forget"));
  ASSERT_TRUE(cluster_.Eventually([&] { return Forget("t7").ok(); }));
  EXPECT_TRUE(Connect("n3").opened);
}

TEST_F(ActorOperationsTest, CountsAndWarningsSurviveFailuresAndCostNothingMeanwhile) {
  FakeWorker& worker = Connect("n2");
  const int64_t now_ms = absl::ToUnixMillis(cluster_.AnyNode().system().executor().WallTime());
  Call("tally:r", "script",
       StrCat("reminders { name: 'a' method: 'add' json: '1' at_ms: ", now_ms + 4000, "}",
              "reminders { name: 'b' method: 'add' json: '1' at_ms: ", now_ms + 8000, "}"));
  KillWorker(worker);
  for (int i = 0; i < 12; ++i) ASSERT_EQ(Tell(MethodCall(StrCat("tally:", i % 5), "add", "1")), "accepted");
  world_.broken = true;
  SendFragile("probe:a", 3);
  const auto expect_counts = [&](const char* when) {
    EXPECT_EQ(AwaitCounts("tally", "14 0 0"), "14 0 0") << when;
    EXPECT_EQ(AwaitCounts("probe", "0 3 0"), "0 3 0") << when;
  };
  expect_counts("at first");
  EXPECT_THAT(Warnings(), ElementsAre("the actor type tally has no worker, and a backlog of 14 messages",
                                      "the actor type probe has 3 dead letters"));
  EXPECT_EQ(Status().health(), cluster::v1::HEALTH_OK);

  cluster_.RunFor(Seconds(5));
  const std::pair<uint64_t, uint64_t> before = RevisionsAndReads();
  cluster_.RunFor(Seconds(60));
  EXPECT_EQ(Warnings().size(), 2U);
  EXPECT_EQ(RevisionsAndReads(), before);

  cluster_.Kill("n3");
  EXPECT_TRUE(Type("tally").incomplete());
  expect_counts("after a failover");
  RestartAll();
  expect_counts("after a restart");
  Connect("n3");
  EXPECT_EQ(AwaitCounts("tally", "0 0 0"), "0 0 0");
  EXPECT_EQ(ReplayProbes(/*discard=*/true).count(), 3U);
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(ActorOperationsTest, CountsAreExactAfterFailoversUnderLoad) {
  KillWorker(Connect("n1"));
  Random random(5);
  for (int round = 0; round < 6; ++round) {
    const std::string victim = round % 2 == 0 ? "n2" : "n3";
    cluster_.After(absl::Milliseconds(random.Next() % 500), [this, victim] { cluster_.Kill(victim); });
    for (int i = 0; i < 300; ++i) {
      cluster_.BeginTell("n1", MethodCall(StrCat("tally:", i % 40), "add", "1"), Seconds(30),
                         [](const durable::CallResult&) {});
      cluster_.RunFor(absl::Milliseconds(10));
    }
    cluster_.Start(victim);
    cluster_.RunFor(Seconds(5));
  }
  EXPECT_EQ(AwaitCounts("tally", "1800 0 0"), "1800 0 0");
}

TEST_F(ActorOperationsTest, ASuspendedActorIsCountedUntilAProgramCanReadIt) {
  world_.schema_version = 2;
  for (const char* actor : {"probe:a", "probe:b"}) Act(actor, "append: 'a'");
  world_.schema_version = 1;
  RestartAll();
  EXPECT_EQ(Read("probe:a"), "SUSPENDED NOT_DELIVERED");
  EXPECT_EQ(Tell(ActCall("probe:b", "append: 'b'")), "accepted");
  EXPECT_EQ(AwaitCounts("probe", "1 0 2"), "1 0 2");
  RestartAll();
  cluster_.RunFor(Seconds(20));
  EXPECT_EQ(AwaitCounts("probe", "1 0 2"), "1 0 2");
  EXPECT_THAT(Warnings(), ElementsAre(HasSubstr("probe has 2 suspended actors")));
  EXPECT_THAT(Head("probe:a").suspension().error(), HasSubstr("schema version 2"));

  world_.schema_version = 2;
  RestartAll();
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_EQ(CountRows(durable::kSuspensionRows), 0U);
}

TEST_F(ActorOperationsTest, ARestoredSuspensionThatHasEndedIsRemoved) {
  Act("probe:a", "append: 'a'");
  SystemRows rows(cluster_.AnyNode().kv().router());
  const std::string key = durable::ActorKeys("probe:a").Suspension();
  ASSERT_TRUE(cluster_.Await(rows.Write(SystemKind::kActor, {{key, ""}}, ActorCluster::kTimeout)).value());
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_EQ(CountRows(key), 0U);
}

TEST_F(ActorOperationsTest, DeletionEndsASuspensionForAJournalThatTheClassLacks) {
  Act("probe:a", "append: 'a'");
  EditRow(durable::ActorKeys("probe:a").Head(), [](std::string& row) {
    durable::pb::ActorHead head;
    ASSERT_TRUE(head.ParseFromString(row));
    head.mutable_journal()->set_last(3);
    head.mutable_journal()->set_snapshot(3);
    row = head.SerializeAsString();
  });
  ASSERT_EQ(Act("probe:a", "append: 'b'"), "SUSPENDED NOT_DELIVERED");
  EXPECT_TRUE(Delete("probe:a").value());
  EXPECT_EQ(Act("probe:a", "append: 'new'"), "new");
  RestartAll();
  EXPECT_EQ(Read("probe:a"), "new");
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
}

TEST_F(ActorOperationsTest, AWorkerThatCannotDecodeAStateKeepsItSuspendedThroughAFailover) {
  const std::string actor = FindActor("tally", [&](const std::string& name) { return cluster_.OwnerOf(name) == "n3"; });
  FakeWorker& worker = Connect("n1");
  Call(actor, "add", "1");
  worker.reads_state = false;
  EXPECT_EQ(Call(actor, "get"), "SUSPENDED NOT_DELIVERED");
  EXPECT_EQ(AwaitCounts("tally", "0 0 1"), "0 0 1");
  cluster_.Kill("n3");
  cluster_.RunFor(Seconds(20));
  EXPECT_EQ(AwaitCounts("tally", "0 0 1"), "0 0 1");
  Connect("n2");
  EXPECT_EQ(AwaitCounts("tally", "0 0 0"), "0 0 0");
}

TEST_F(ActorOperationsTest, DeadLettersOfATypeAreListedAndReplayedOnceEach) {
  world_.broken = true;
  SendFragile("probe:many", 1000);
  for (int i = 0; i < 9; ++i) SendFragile(StrCat("probe:{", i), 2);
  ASSERT_EQ(AwaitCounts("probe", "0 1018 0"), "0 1018 0");
  api::ListDeadLettersRequest request;
  request.set_type("probe");
  request.set_page_size(77);
  std::set<std::pair<std::string, uint64_t>> listed;
  do {
    const api::ListDeadLettersResponse page = Inspect(&ActorInspector::ListDeadLetters, request).value();
    ASSERT_LE(page.dead_letters_size(), 77);
    for (const api::DeadLetterInfo& letter : page.dead_letters()) {
      ASSERT_TRUE(listed.emplace(letter.actor(), letter.number()).second);
      ASSERT_THAT(letter.message().json(), HasSubstr("fragile"));
    }
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
  EXPECT_EQ(listed.size(), 1018U);

  EXPECT_EQ(ReplayProbes().count(), 1018U) << "they fail again at once";
  ASSERT_EQ(AwaitCounts("probe", "0 1018 0"), "0 1018 0");
  world_.broken = false;
  EXPECT_EQ(ReplayProbes().count(), 1018U);
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_EQ(Stored("probe:{3"), "x,x");
}

TEST_F(ActorOperationsTest, AReplayOfATypeSkipsAnActorWhoseInboxIsFull) {
  world_.broken = true;
  for (const char* actor : {"probe:a", "probe:full"}) SendFragile(actor, 2);
  ASSERT_EQ(Tell(ActCall("probe:full", "fragile: true retry_after_ms: 3600000")), "accepted");
  SendFragile("probe:full", kMaxQueueMessages - 1);
  EXPECT_EQ(ReplayProbes().ShortDebugString(), "count: 2 skipped: 2");
}

TEST_F(ActorOperationsTest, AnInboxThatDeadLettersHaveBlockedResumesWithTheirReplay) {
  world_.broken = true;
  SendFragile("probe:a", kMaxDeadLetters + 3);
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().error().starts_with("1024 dead letters"); }));
  EXPECT_TRUE(AwaitBlocked("probe", 1));
  EXPECT_EQ(Skip("probe:a"), "FAILED_PRECONDITION");
  world_.broken = false;
  const uint64_t number = cluster_.DeadLettersOf("probe:a").value().front().sequence();
  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "probe:a", number).ok());
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored("probe:a"), "x,x,x,x");
  EXPECT_EQ(Type("probe").blocked(), 0U);
}

TEST_F(ActorOperationsTest, AMisspelledMethodBlocksAnInboxWithAWarningUntilItIsSkipped) {
  const std::string actor = FindActor("tally", [&](const std::string& name) { return cluster_.OwnerOf(name) == "n3"; });
  const auto send = [&](const char* method, const char* rest) {
    return StrCat("sends { actor: '", actor, "' method: '", method, "' ", rest, " }");
  };
  Connect("n1");
  Act("probe:a", send("ad", "json: '1'") + send("add", "json: '5'") + send("add", "json: '2' tag: 7"));
  ASSERT_TRUE(AwaitBlocked("tally", 1));
  EXPECT_THAT(Warnings(), ElementsAre("the actor type tally has 1 blocked inbox"));
  EXPECT_EQ(Status().health(), cluster::v1::HEALTH_OK);
  const uint64_t revisions = RevisionsAndReads().first;
  cluster_.RunFor(Seconds(60));
  EXPECT_EQ(RevisionsAndReads().first, revisions);
  cluster_.Kill("n3");
  cluster_.RunFor(Seconds(10));
  ASSERT_TRUE(AwaitBlocked("tally", 1)) << "after a failover";

  const api::QueueInfo inbox = InboxOf(actor);
  EXPECT_TRUE(inbox.blocked());
  EXPECT_EQ(inbox.first_message(), "ad");
  EXPECT_EQ(Skip(actor, inbox.first_number() + 1), "NOT_FOUND");
  for (const char* when : {"at first", "in a retry"}) EXPECT_EQ(Skip(actor, inbox.first_number()), "1") << when;
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored("probe:a"), "response 7 OK 0 7");
  EXPECT_THAT(Warnings(), ElementsAre("the actor type tally has 1 dead letter"));
  EXPECT_THAT(cluster_.DeadLettersOf(actor).value().at(0).error(), HasSubstr("has no message \"ad\""));

  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, actor, inbox.first_number()).ok());
  ASSERT_TRUE(AwaitBlocked("tally", 1));
  Connect("n2", R"(types { name: "tally" durable: true methods { name: "ad" } })");
  EXPECT_TRUE(AwaitBlocked("tally", 0));
  EXPECT_EQ(Head(actor).state().protobuf(), "8");
}

TEST_F(ActorOperationsTest, ASendToAMisspelledTypeBlocksItsSendersInboxAndASkippedRequestFails) {
  const std::string typo = "append: 'lost' sends { actor: 'prob:b' }";
  Act("probe:asker", StrCat("sends { actor: 'probe:a' tag: 1 act {", typo, "} } sends { actor: 'probe:a' act {", typo,
                            "} } sends { actor: 'probe:a' act { append: 'kept' } }"));
  ASSERT_TRUE(AwaitBlocked("probe", 1));
  EXPECT_THAT(InboxOf("probe:a").last_error(), HasSubstr("no node hosts the actor type \"prob\""));
  EXPECT_EQ(Skip("probe:a"), "0");
  EXPECT_EQ(AwaitStored("probe:asker", "response 1 ABORTED 0"), "response 1 ABORTED 0");
  EXPECT_EQ(Skip("probe:a"), "1");
  EXPECT_EQ(AwaitStored("probe:a", "kept"), "kept");
  EXPECT_EQ(AwaitCounts("probe", "0 1 0"), "0 1 0");
  EXPECT_EQ(Type("probe").blocked(), 0U);
}

TEST_F(ActorOperationsTest, AMessageThatHasNotFailedOrIsRunningIsNotSkipped) {
  KillWorker(Connect("n1"));
  ASSERT_EQ(Tell(MethodCall("tally:a", "add", "1")), "accepted");
  EXPECT_EQ(Skip("tally:a"), "FAILED_PRECONDITION");
  Connect("n1").delay = Seconds(5);
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Skip("tally:a"), "NOT_FOUND") << "it waits for the turn";
  EXPECT_EQ(Head("tally:a").state().protobuf(), "1");
  EXPECT_EQ(CountRows(durable::kDeadLetterRows), 0U);
}

TEST_F(ActorOperationsTest, EachSkipTakesOneMessageAndKeepsTheOrderWhileNodesFail) {
  constexpr int kRounds = 8;
  Random random(52);
  via_ = "n1";
  for (int round = 0; round < kRounds; ++round) {
    const std::string actor =
        FindActor("probe", [&](const std::string& name) { return cluster_.OwnerOf(name) != "n1"; });
    const std::string victim = cluster_.OwnerOf(actor);
    const std::string before = Stored(actor);
    const auto send = [&](const std::string& act) { return StrCat("sends { actor: '", actor, "' act {", act, "} }"); };
    const std::string typo = send("append: 'lost' sends { actor: 'prob:b' }");
    Act("probe:sender", StrCat(typo, send("append: 'a'"), typo, send("append: 'b'")));
    ASSERT_TRUE(cluster_.Eventually([&] { return InboxOf(actor).blocked(); }));
    const auto skipped = BeginInspect(&ActorInspector::ReplayDeadLetters, SkipOf(actor, InboxOf(actor).first_number()),
                                      *cluster_.node("n1"));
    cluster_.RunFor(absl::Microseconds(random.Next() % 5000));
    cluster_.Kill(victim);
    ASSERT_EQ(cluster_.Await(skipped).value().count(), 1U);
    cluster_.Start(victim);
    cluster_.RunFor(Seconds(30));
    const std::string expected = StrCat(before, before.empty() ? "" : ",", "a");
    ASSERT_EQ(Stored(actor), expected);
    ASSERT_EQ(Skip(actor), "1");
    ASSERT_EQ(AwaitStored(actor, expected + ",b"), expected + ",b");
  }
  EXPECT_EQ(CountRows(durable::kDeadLetterRows), 2U * kRounds);
}

TEST_F(ActorOperationsTest, ASortedListingSpansTheShardsAndFindsWhatNeedsAttention) {
  std::vector<std::string> names;
  for (char id = 'a'; id <= 'q'; ++id) Act(names.emplace_back(StrCat("probe:%", std::string(1, id))), "append: 'a'");
  world_.broken = true;
  SendFragile("probe:%c", 150);
  Tell(ActCall("probe:%p", "fragile: true retry_after_ms: 3600000"));
  ASSERT_EQ(AwaitCounts("probe", "1 150 0"), "1 150 0");
  api::ListVirtualActorsRequest request;
  request.set_type("probe");
  request.set_sorted(true);
  request.set_page_size(4);
  request.set_id_prefix("%");
  EXPECT_EQ(List(request), names);
  request.set_page_size(1);
  request.set_needing_attention(true);
  EXPECT_THAT(List(request), ElementsAre("probe:%c", "probe:%p"));
  EXPECT_EQ(Inspect(&ActorInspector::ListVirtualActors, request).value().summaries(0).dead_letters(), 150U);
  request.set_page_token("AAAA");
  EXPECT_EQ(Inspect(&ActorInspector::ListVirtualActors, request).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(ActorOperationsTest, AWorkersJsonIsShownWithoutAWorker) {
  FakeWorker& worker = Connect("n2");
  Call("tally:a", "add", "41");
  KillWorker(worker);
  api::DescribeActorRequest request;
  request.set_actor("tally:a");
  EXPECT_EQ(Inspect(&ActorInspector::DescribeActor, request).value().state().json(), "41");
}

TEST_F(ActorOperationsTest, DeletionRemovesAllDataAndKeepsWhatPreventsDuplicates) {
  const api::Call keyed = WithKey(ActCall("probe:a", "append: 'keyed'"), "k");
  const api::Call numbered = WithId(ActCall("probe:a", "append: 'numbered'"), 1);
  Ask(keyed);
  Ask(numbered);
  Act("probe:a", "reminders { name: 'r' every_ms: 30000 act { append: 'tick' } }");
  world_.broken = true;
  SendFragile("probe:a", 2);
  Tell(ActCall("probe:a", "fragile: true retry_after_ms: 3600000"));
  Act("probe:asker", "sends { actor: 'probe:a' tag: 7 act { append: 'requested' } }");
  ASSERT_EQ(AwaitCounts("probe", "2 2 0"), "2 2 0");

  EXPECT_TRUE(Delete("probe:a", /*sequence=*/1).value());
  EXPECT_EQ(world_.hooks.back(), "probe:a requested");
  EXPECT_TRUE(cluster_.Eventually([&] { return !Stored("probe:asker").empty(); }));
  EXPECT_THAT(Stored("probe:asker"), HasSubstr("ABORTED"));
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_THAT(List({}), ElementsAre("probe:asker"));
  EXPECT_FALSE(Delete("probe:a").value());

  EXPECT_EQ(Ask(keyed), "keyed");
  EXPECT_EQ(Ask(numbered), "keyed,numbered");
  durable::pb::OwnerCall repeated;
  repeated.set_kind(durable::pb::OwnerCall::DELIVER);
  repeated.mutable_call()->set_actor("probe:a");
  repeated.set_sender("probe:sender");
  repeated.add_messages()->set_sequence(Head("probe:sender").outbox().last());
  *repeated.mutable_messages(0)->mutable_call() = ActCall("probe:a", "append: 'duplicate'");
  ASSERT_TRUE(cluster_.Route(repeated).ok());
  EXPECT_EQ(Act("probe:a", "append: 'new'"), "new");
  EXPECT_TRUE(Delete("probe:a", /*sequence=*/1).value()) << "the first result";
  cluster_.RunFor(Seconds(40));
  EXPECT_EQ(Read("probe:a"), "new");

  EXPECT_TRUE(Delete("probe:a").value());
  cluster_.RunFor(kReceiptRetention + Seconds(30));
  EXPECT_EQ(CountRows(durable::ActorKeys("probe:a").Head()), 0U);
}

TEST_F(ActorOperationsTest, WhatADeletedActorHasSentIsStillDelivered) {
  world_.broken = true;
  Tell(ActCall("probe:full", "fragile: true retry_after_ms: 5000"));
  SendFragile("probe:full", kMaxQueueMessages - 1);
  Act("probe:a", "append: 'a' sends { actor: 'probe:full' act { append: 'before' } }");
  EXPECT_TRUE(Delete("probe:a").value());
  Act("probe:a", "sends { actor: 'probe:full' act { append: 'after' } }");
  ASSERT_EQ(Head("probe:a").outbox().size(), 2U);
  world_.broken = false;
  EXPECT_TRUE(cluster_.Eventually([&] { return Stored("probe:full").ends_with("x,before,after"); }));
}

TEST_F(ActorOperationsTest, ATurnInFlightDoesNotBringADeletedActorBack) {
  const FakeWorker& worker = Connect("n2", R"(concurrency: 4 types { name: "tally" durable: true
      methods { name: "add" } methods { name: "sleep" } methods { name: "get" read_only: true } })");
  for (const char* millis : {"5", "20000"}) {
    Call("tally:a", "add", "41");
    const Pending<api::Reply> running = Begin(MethodCall("tally:a", "sleep", millis));
    const int turns = worker.turns;
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return worker.turns > turns; }, Seconds(1)));
    EXPECT_TRUE(Delete("tally:a").value());
    // The short one may have finished first.
    EXPECT_THAT(Await(running), ::testing::AnyOf("42", "APPLICATION DELIVERED"));
    EXPECT_EQ(Call("tally:a", "get"), "0");
    cluster_.RunFor(Seconds(25));
    EXPECT_FALSE(Head("tally:a").has_state());
  }
  EXPECT_EQ(last_error_.code(), StatusCode::kAborted);
  EXPECT_GE(worker.cancelled, 1);

  const Pending<api::Reply> first = Begin(MethodCall("tally:new", "sleep", "20000"));
  cluster_.RunFor(Seconds(1));
  EXPECT_TRUE(Delete("tally:new").value()) << "it has nothing stored, but a turn";
  EXPECT_EQ(Await(first), "APPLICATION DELIVERED");
}

TEST_F(ActorOperationsTest, ALargeDeletionIsFinishedByTheNextOwner) {
  const std::string actor = FindActor("probe", [&](const std::string& name) { return cluster_.OwnerOf(name) == "n3"; });
  const durable::ActorKeys keys(actor);
  world_.broken = true;
  SendFragile(actor, kMaxDeadLetters);
  ASSERT_TRUE(cluster_.Eventually([&] { return Head(actor).dead_letters() == kMaxDeadLetters; }));
  Tell(ActCall(actor, "fragile: true retry_after_ms: 3600000"));
  SendFragile(actor, 700);

  // The caller's node fails too, so nobody retries.
  BeginInspect(&ActorInspector::DeleteActor, DeletionOf(actor), *cluster_.node("n3"));
  for (int i = 0; i < 1000 && !Head(actor).deleting(); ++i) cluster_.RunFor(absl::Microseconds(100));
  cluster_.Kill("n3");
  ASSERT_TRUE(Head(actor).deleting());
  EXPECT_TRUE(cluster_.Eventually([&] { return !Head(actor).deleting(); }));
  EXPECT_EQ(CountRows(keys.InboxPrefix()) + CountRows(keys.DeadLetterPrefix()), 0U);
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_EQ(Act(actor, "append: 'new'"), "new");
}

TEST_F(ActorOperationsTest, EachRequestIsAnsweredOnceWhileItsTargetIsDeletedAndNodesFail) {
  constexpr int kRounds = 10;
  constexpr int kRequestsInRound = 20;
  Random random(11);
  via_ = "n1";
  world_.broken = true;
  for (int round = 0; round < kRounds; ++round) {
    const std::string target = StrCat("probe:target", round % 3), victim = round % 2 == 0 ? "n2" : "n3";
    // Every other round, the requests wait behind this.
    if (round % 2 == 0) Tell(ActCall(target, "fragile: true retry_after_ms: 3600000"));
    std::string sends;
    for (int i = 1; i <= kRequestsInRound; ++i) {
      absl::StrAppend(&sends, "sends { actor: '", target, "' tag: ", round * kRequestsInRound + i, " }");
    }
    Act("probe:asker", sends);
    cluster_.RunFor(absl::Microseconds(random.Next() % 10'000));
    const auto deleted = BeginInspect(&ActorInspector::DeleteActor, DeletionOf(target), *cluster_.node("n1"));
    cluster_.RunFor(absl::Microseconds(random.Next() % 10'000));
    cluster_.Kill(victim);
    ASSERT_EQ(cluster_.Await(deleted).status(), absl::OkStatus());
    cluster_.Start(victim);
    cluster_.RunFor(Seconds(8));
  }
  test::probe::Log log;
  ASSERT_TRUE(log.ParseFromString(Head("probe:asker").state().protobuf()));
  EXPECT_EQ(log.entries_size(), kRounds * kRequestsInRound);
  EXPECT_EQ(std::set(log.entries().begin(), log.entries().end()).size(), size_t{kRounds} * kRequestsInRound);
}

TEST_F(ActorOperationsTest, BadRequestsChangeNothing) {
  Connect("n1", R"(types { name: "volatile" methods { name: "m" } })");
  EXPECT_EQ(Delete("probe").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Delete("troupe.topic:t").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Delete("nobody:a").status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Delete("volatile:a").status().code(), StatusCode::kFailedPrecondition);
  api::DeleteActorRequest deletion = DeletionOf("probe:a");
  deletion.mutable_request_id()->set_client("short");
  EXPECT_EQ(Inspect(&ActorInspector::DeleteActor, deletion).status().code(), StatusCode::kInvalidArgument);
  for (const char* type : {"", "probe:a", "troupe.state"}) {
    EXPECT_EQ(Forget(type).status().code(), StatusCode::kInvalidArgument) << type;
  }
  api::ReplayDeadLettersRequest replay;
  replay.set_type("probe");
  EXPECT_EQ(Inspect(&ActorInspector::ReplayDeadLetters, replay).status().code(), StatusCode::kInvalidArgument);
  replay.set_all(true);
  replay.set_page_token("AAAA");
  EXPECT_EQ(Inspect(&ActorInspector::ReplayDeadLetters, replay).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Skip("probe", 1), "INVALID_ARGUMENT");
  EXPECT_EQ(Skip("nobody:a", 1), "NOT_FOUND");
  EXPECT_EQ(Skip("probe:a", 1), "NOT_FOUND");
  EXPECT_EQ(Skip("volatile:a", 1), "FAILED_PRECONDITION");
  replay = SkipOf("probe:a", 1);
  replay.set_discard(true);
  EXPECT_EQ(Inspect(&ActorInspector::ReplayDeadLetters, replay).status().code(), StatusCode::kInvalidArgument);
  api::ListDeadLettersRequest both;
  both.set_type("probe");
  both.set_actor("probe:a");
  EXPECT_EQ(Inspect(&ActorInspector::ListDeadLetters, both).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(CountRows(""), 0U);
}

class ActorOperationsUpgradeTest : public ActorOperationsTest {
 protected:
  ActorOperationsUpgradeTest() { cluster_.founding_format = kActorsVersion; }
};

TEST_F(ActorOperationsUpgradeTest, ADeclarationIsStoredOnceTheUpgradeIsFinalized) {
  KillWorker(Connect("n2"));
  EXPECT_EQ(Type("tally").messages_size(), 3);
  EXPECT_EQ(Tell(MethodCall("tally:a", "add", "1")), "accepted");
  EXPECT_EQ(AwaitCounts("tally", "1 0 0"), "1 0 0");
  EXPECT_THAT(std::string(Delete("tally:a").status().message()), HasSubstr("upgrade finalize"));
  EXPECT_THAT(std::string(Forget("tally").status().message()), HasSubstr("upgrade finalize"));
  EXPECT_THAT(Inspect(&ActorInspector::ReplayDeadLetters, SkipOf("tally:a", 1)).status().ToString(),
              HasSubstr("upgrade finalize"));
  EXPECT_THAT(cluster_.Keys(SystemKind::kActorType).value(), IsEmpty());

  ASSERT_TRUE(cluster_.Eventually([&] {
    Pending<cluster::v1::Upgrade> upgrade;
    cluster_.AnyNode().placement_service().FinalizeUpgrade({}, ActorCluster::kTimeout, ActorCluster::Into(upgrade));
    return cluster_.Await(upgrade).ok();
  }));
  cluster_.RunFor(Seconds(10));
  EXPECT_EQ(cluster_.Keys(SystemKind::kActorType).value().size(), 1U);
  EXPECT_EQ(Type("tally").messages_size(), 3);
  EXPECT_TRUE(Delete("tally:a").value());
  EXPECT_TRUE(Forget("tally").value());
  cluster_.RunFor(Seconds(5));
  EXPECT_EQ(Tell(MethodCall("tally:a", "add", "1")), "UNKNOWN_ACTOR NOT_DELIVERED");
}

}  // namespace
}  // namespace troupe::sim
