// The deletion of durable actors, also while turns run and nodes fail.
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

namespace api = actor::v1;
using absl::Seconds;
using absl::StatusCode;
using absl::StrCat;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ActorDeletionTest : public OperationsFixture {};

TEST_F(ActorDeletionTest, DeletionEndsASuspensionForAJournalThatTheClassLacks) {
  Act("probe:a", "append: 'a'");
  EditRow(durable::ActorKeys("probe:a").Head(), [](std::string& row) {
    durable::pb::ActorHead head;
    ASSERT_TRUE(head.ParseFromString(row));
    head.mutable_journal()->set_last(3);
    head.mutable_journal()->set_snapshot(3);
    row = head.SerializeAsString();
  });
  ASSERT_EQ(Act("probe:a", "append: 'b'"), "SUSPENDED MAYBE_DELIVERED");
  EXPECT_TRUE(Delete("probe:a").value());
  EXPECT_EQ(Act("probe:a", "append: 'new'"), "new");
  RestartAll();
  EXPECT_EQ(Read("probe:a"), "new");
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
}

TEST_F(ActorDeletionTest, DeletionRemovesAllDataAndKeepsWhatPreventsDuplicates) {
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

TEST_F(ActorDeletionTest, ATurnInFlightDoesNotBringADeletedActorBack) {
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

TEST_F(ActorDeletionTest, ALargeDeletionIsFinishedByTheNextOwner) {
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

TEST_F(ActorDeletionTest, EachRequestIsAnsweredOnceWhileItsTargetIsDeletedAndNodesFail) {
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

}  // namespace
}  // namespace troupe::sim
