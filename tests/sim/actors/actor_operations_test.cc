// The catalog of durable types, their counts and warnings, listings, and the refusal of operators' bad requests.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/service/system_rows.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

namespace api = actor::v1;
using absl::Seconds;
using absl::StatusCode;
using absl::StrCat;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ActorOperationsTest : public OperationsFixture {};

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

}  // namespace
}  // namespace troupe::sim
