// The life of virtual actors on whole nodes, and their turns. virtual_queues_test.cc has inboxes, outboxes and
// reminders.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/virtual_runtime.h"
#include "gmock/gmock.h"
#include "tests/sim/actors/probe_fixture.h"

namespace troupe::sim {
namespace {

using absl::Minutes;
using absl::Seconds;
using absl::StrCat;
using Strings = std::vector<std::string>;

class LifecycleTest : public ProbeFixture {};

TEST_F(LifecycleTest, TheFirstMessageActivatesOneInstanceOnTheOwner) {
  Start();
  for (const char* actor : {"visitor:a", "probe:a"}) {
    world_.hooks.clear();
    for (const char* node : {"n1", "n2", "n3"}) {
      via_ = node;
      Act(actor, StrCat("append: '", node, "'"));
    }
    EXPECT_EQ(Read(actor), "n1,n2,n3");
    EXPECT_EQ(world_.hooks, Strings{StrCat(actor, " on ", cluster_.OwnerOf(actor))});
  }
}

TEST_F(LifecycleTest, ReadsAndActorsThatAreNotDurableStoreNothing) {
  Start();
  EXPECT_EQ(Read("probe:a"), "");
  EXPECT_EQ(Act("visitor:a", "append: 'a'"), "a");
  EXPECT_EQ(CountRows(""), 0U);
}

TEST_F(LifecycleTest, AnIdleActorIsPassivatedAndOnlyDurableStateReturns) {
  Start();
  for (const char* actor : {"visitor:a", "probe:a"}) Act(actor, "append: 'a'");
  world_.hooks.clear();
  for (int i = 0; i < 2; ++i) {
    cluster_.RunFor(test::probe::kProbeIdleTimeout - Seconds(1));
    for (const char* actor : {"visitor:a", "probe:a"}) EXPECT_EQ(Read(actor), "a");
  }
  EXPECT_EQ(world_.hooks, Strings{});
  cluster_.RunFor(test::probe::kProbeIdleTimeout + Seconds(2));
  std::ranges::sort(world_.hooks);
  EXPECT_EQ(world_.hooks, (Strings{"probe:a idle", "visitor:a idle"}));
  EXPECT_EQ(Read("visitor:a"), "");
  EXPECT_EQ(Read("probe:a"), "a");
}

TEST_F(LifecycleTest, ActorsBeyondTheMemoryBudgetArePassivatedAndLoseNothing) {
  constexpr int kActors = 200;
  cluster_.budget.active_actor_bytes = 4 << 20;
  world_.memory_usage = 100 << 10;
  hosts_ = {"n1"};
  Start();
  for (int i = 0; i < kActors; ++i) ASSERT_EQ(Act(StrCat("probe:", i), "append: 'a'"), "a");
  cluster_.RunFor(Seconds(2));
  const auto evicted = std::ranges::count_if(world_.hooks, [](const auto& hook) { return hook.ends_with(" memory"); });
  // Instances get half of the budget.
  EXPECT_LE(kActors - evicted, 20);
  EXPECT_GE(kActors - evicted, 8);
  EXPECT_EQ(std::ranges::count(world_.hooks, "probe:0 memory"), 1);
  for (int i = 0; i < kActors; ++i) ASSERT_EQ(Act(StrCat("probe:", i), "append: 'b'"), "a,b");
}

TEST_F(LifecycleTest, AFailedActivationIsTriedAgainByTheNextMessage) {
  Start();
  world_.activation_fails = true;
  EXPECT_EQ(Act("probe:a", "append: 'a'"), "APPLICATION NOT_DELIVERED");
  EXPECT_TRUE(absl::IsPermissionDenied(last_error_)) << last_error_;
  EXPECT_EQ(CountRows(""), 0U);
  world_.activation_fails = false;
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "b");
}

TEST_F(LifecycleTest, ActorsFollowTheirShardThroughAFailover) {
  Start();
  const std::string owner = cluster_.OwnerOf("probe:a");
  const std::string visitor = FindActor("visitor", [&](const auto& actor) { return cluster_.OwnerOf(actor) == owner; });
  Act("probe:a", "append: 'a'");
  Act(visitor, "append: 'a'");
  cluster_.Kill(owner);
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "a,b");
  EXPECT_EQ(world_.hooks.back(), "probe:a on " + cluster_.OwnerOf("probe:a"));
  EXPECT_EQ(Act(visitor, "append: 'b'"), "b");
}

TEST_F(LifecycleTest, ActorsMoveOffADecommissionedNode) {
  Start();
  const std::string actor = FindActor("probe", [&](const auto& each) { return cluster_.OwnerOf(each) == "n3"; });
  Act(actor, "append: 'a'");
  cluster_.Start("n4");
  ASSERT_TRUE(cluster_.Eventually([&] {
    cluster::v1::DecommissionNodeRequest request;
    request.set_name("n3");
    cluster_.AnyNode().placement_service().DecommissionNode(request, Seconds(1), [](const auto&) {});
    return cluster_.left("n3");
  }));
  EXPECT_EQ(Act(actor, "append: 'b'"), "a,b");
  EXPECT_EQ(world_.hooks, (Strings{actor + " on n3", actor + " moved", actor + " on " + cluster_.OwnerOf(actor)}));
}

TEST_F(LifecycleTest, AnIsolatedOwnerNeitherCommitsNorReads) {
  Start();
  Act("probe:a", "append: 'a'");
  const std::string owner = cluster_.OwnerOf("probe:a");
  cluster_.Isolate(owner);
  Pending<actor::v1::Reply> read, write;
  cluster_.BeginAsk(owner, CallTo("probe:a", test::probe::Read()), Seconds(3), ActorCluster::Into(read));
  cluster_.BeginAsk(owner, ActCall("probe:a", "append: 'deposed'"), Seconds(3), ActorCluster::Into(write));
  via_ = OtherNodeThan(owner);
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "a,b");
  EXPECT_FALSE(cluster_.Await(read).ok());
  EXPECT_FALSE(cluster_.Await(write).ok());
  EXPECT_EQ(Runs("deposed"), 1U);
  // Until the stalled connections break, they may hold a retry of the call, which the new owner could rightly run.
  cluster_.RunFor(2 * cluster_.network().model().patience);
  cluster_.Heal();
  cluster_.RunFor(Seconds(15));
  via_ = owner;
  EXPECT_EQ(Read("probe:a"), "a,b");
}

TEST_F(LifecycleTest, ATypeRunsOnlyOnItsHostsAndWithoutOneTellsWait) {
  hosts_ = {"n3"};
  Start();
  const std::string actor = FindActor("probe", [&](const auto& each) { return cluster_.OwnerOf(each) == "n1"; });
  EXPECT_EQ(Act(actor, "append: 'a'"), "a");
  EXPECT_EQ(world_.hooks, Strings{actor + " on n3"});

  cluster_.Kill("n3");
  cluster_.RunFor(Seconds(15));
  EXPECT_EQ(Act(actor, "append: 'asked'"), "HOST_UNAVAILABLE NOT_DELIVERED");
  EXPECT_EQ(Tell(ActCall(actor, "append: 'told'")), "accepted");
  cluster_.RunFor(Minutes(1));
  EXPECT_EQ(Head(actor).inbox().size(), 1U);
  EXPECT_EQ(Head(actor).dead_letters(), 0U);
  cluster_.Start("n3");
  EXPECT_EQ(AwaitStored(actor, "a,told"), "a,told");
}

TEST_F(LifecycleTest, ARefFollowsItsActor) {
  Start();
  const std::string owner = cluster_.OwnerOf("probe:a");
  const auto ref = cluster_.node(OtherNodeThan(owner))->app_host().registry().Lookup<test::probe::Act>("probe:a");
  ASSERT_TRUE(ref.ok()) << ref.status();
  test::probe::Act act;
  act.set_append("a");
  EXPECT_EQ(cluster_.Await(ref->Ask(act)).value_or(test::probe::Log()).entries_size(), 1);
  cluster_.Kill(owner);
  EXPECT_EQ(cluster_.Await(ref->Ask(act)).value_or(test::probe::Log()).entries_size(), 2);
}

class TurnTest : public ProbeFixture {
 protected:
  void SetUp() override { Start(); }

  // A turn with effects of every kind, and then `ending`.
  std::string ActWithEffects(const std::string& ending) {
    return Act("probe:a",
               "append: 'undone' sends { actor: 'probe:b' act { append: 'sent' } }"
               "reminders { name: 'r' after_ms: 100 act { append: 'tick' } } " +
                   ending);
  }
  void ExpectNoEffects() {
    cluster_.RunFor(Seconds(1));
    EXPECT_EQ(Read("probe:a"), "a");
    EXPECT_EQ(Stored("probe:a"), "a");
    EXPECT_EQ(Runs("sent") + Runs("tick"), 0U);
    EXPECT_EQ(CountRows(""), 1U);
  }

  // Loses the reply of a call that goes through another node than the owner.
  std::string AskAndLoseReply(const std::string& actor) {
    const std::string owner = cluster_.OwnerOf(actor), via = OtherNodeThan(owner);
    Pending<actor::v1::Reply> reply;
    cluster_.BeginAsk(via, ActCall(actor, "append: 'once'"), Seconds(5), ActorCluster::Into(reply));
    const size_t before = Runs("once");
    EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return Runs("once") > before; }, Seconds(1)));
    const uint64_t sent = cluster_.network().bytes_sent(Lane::kActors);
    cluster_.simulator().RunUntil([&] { return cluster_.network().bytes_sent(Lane::kActors) > sent; }, Seconds(1));
    cluster_.network().BreakConnections(via + ":7101", owner + ":7101");
    return Describe(cluster_.Await(reply));
  }
};

TEST_F(TurnTest, AnErrorOrExceptionUndoesTheTurn) {
  Act("probe:a", "append: 'a'");
  EXPECT_EQ(ActWithEffects("fail: 9"), "APPLICATION DELIVERED");
  EXPECT_TRUE(absl::IsFailedPrecondition(last_error_)) << last_error_;
  ExpectNoEffects();
  EXPECT_EQ(ActWithEffects("clear: true throws: true"), "APPLICATION DELIVERED");
  EXPECT_TRUE(LastErrorSays("as scripted")) << last_error_;
  EXPECT_EQ(world_.hooks.back(), "probe:a failed");
  ExpectNoEffects();
}

TEST_F(TurnTest, AFailedTurnDoesNotAffectOthersInItsBatch) {
  std::vector<Pending<actor::v1::Reply>> replies(6);
  const Strings endings = {"", "fail: 9", "", "throws: true", "state_padding: 1000000", ""};
  for (size_t i = 0; i < endings.size(); ++i) {
    cluster_.BeginAsk(cluster_.OwnerOf("probe:a"), ActCall("probe:a", StrCat("append: '", i, "' ", endings[i])),
                      Seconds(5), ActorCluster::Into(replies[i]));
  }
  for (size_t i = 0; i < endings.size(); ++i) EXPECT_EQ(cluster_.Await(replies[i]).ok(), endings[i].empty()) << i;
  EXPECT_EQ(Stored("probe:a"), "0,2,5");
}

TEST_F(TurnTest, ATurnBeyondALimitCommitsNothing) {
  Act("probe:a", "append: 'a'");
  std::string many_reminders;
  for (size_t i = 0; i < kMaxReminders; ++i) many_reminders += StrCat("reminders { name: '", i, "' after_ms: 100 } ");
  const std::string large_send =
      StrCat("sends { actor: 'probe:b' act { append: '", std::string(kMaxQueuedPayloadBytes, 'x'), "' } }");
  for (const std::string& ending : {StrCat("state_padding: ", kMaxStateBytes), StrCat("reply_padding: ", kMaxTurnBytes),
                                    StrCat("reply_padding: ", 3 * kMaxTurnBytes),
                                    Repeated("sends { actor: 'probe:b' }", kMaxTurnRows), many_reminders, large_send}) {
    EXPECT_EQ(ActWithEffects(ending), "TOO_LARGE DELIVERED") << ending.substr(0, 40);
    ExpectNoEffects();
  }
}

TEST_F(TurnTest, ARetryOfATurnWithTooManyRemindersFailsEvenIfTheyWouldFitNow) {
  const auto reminders = [](const char* prefix, size_t count, int after_ms) {
    std::string act;
    for (size_t i = 0; i < count; ++i) act += StrCat("reminders { name: '", prefix, i, "' after_ms: ", after_ms, " } ");
    return act;
  };
  EXPECT_EQ(Act("probe:a", "append: 'a' " + reminders("old", 1, 10'000)), "a");
  const actor::v1::Call call = WithId(ActCall("probe:a", "append: 'b' " + reminders("new", kMaxReminders, 60'000)), 1);
  EXPECT_EQ(Ask(call), "TOO_LARGE DELIVERED");
  EXPECT_EQ(Read("probe:a"), "a");
  cluster_.RunFor(Seconds(15));
  ASSERT_EQ(Head("probe:a").reminders_size(), 0);
  EXPECT_EQ(Ask(call), "TOO_LARGE DELIVERED");
}

TEST_F(TurnTest, TheLargestTurnCommits) {
  const std::string act =
      StrCat("append: 'a' state_padding: ", kMaxStateBytes - 100, " reply_padding: ", kMaxTurnBytes - 20'000, " ",
             Repeated("sends { actor: 'probe:b' }", kMaxTurnRows));
  EXPECT_EQ(Act("probe:a", act), "a");
  EXPECT_TRUE(cluster_.Eventually([&] { return Runs("") >= kMaxTurnRows && CountRows("q") == 0; }));
}

TEST_F(TurnTest, AnInvalidEffectCommitsNothing) {
  Act("probe:a", "append: 'a'");
  EXPECT_EQ(ActWithEffects("sends { actor: 'nobody:b' }"), "UNKNOWN_ACTOR MAYBE_DELIVERED");
  EXPECT_EQ(ActWithEffects("sends { actor: 'probe:b' stranger: true }"), "UNKNOWN_MESSAGE MAYBE_DELIVERED");
  for (const char* ending : {"sends { actor: 'visitor:b' }", "sends { actor: 'probe:' }", "reminders { after_ms: 1 }",
                             "reminders { name: 'x' every_ms: 99 }", "reminders { name: 'x' cron: '61 * * * *' }"}) {
    EXPECT_EQ(ActWithEffects(ending), "MALFORMED DELIVERED") << ending;
  }
  ExpectNoEffects();
}

TEST_F(TurnTest, InvalidCallsAreRejectedAndCommitNothing) {
  actor::v1::Call unparsable = ActCall("probe:a", "");
  unparsable.set_protobuf("\xff");
  const std::vector<std::pair<actor::v1::Call, std::string>> cases = {
      {ActCall("nobody:a", ""), "UNKNOWN_ACTOR"},
      {CallTo("probe:a", test::probe::Stranger()), "UNKNOWN_MESSAGE"},
      {CallTo("probe:a", test::probe::Secret()), "UNKNOWN_MESSAGE"},
      {unparsable, "MALFORMED"},
      {ActCall("probe:", ""), "MALFORMED"},
      {ActCall("probe:" + std::string(kMaxVirtualIdBytes + 1, 'x'), ""), "MALFORMED"},
      {WithId(ActCall("probe:a", ""), /*sequence=*/0), "MALFORMED"},
      {WithKey(ActCall("probe:a", ""), std::string(kMaxIdempotencyKeyBytes + 1, 'x')), "MALFORMED"},
      {WithKey(ActCall("visitor:a", ""), "key"), "MALFORMED"}};
  for (const auto& [call, reason] : cases) {
    EXPECT_EQ(Ask(call), reason + " NOT_DELIVERED") << call.ShortDebugString();
    EXPECT_EQ(Tell(call), reason + " NOT_DELIVERED") << call.ShortDebugString();
  }
  EXPECT_EQ(CountRows(""), 0U);
  EXPECT_EQ(world_.runs, Strings{});
}

TEST_F(TurnTest, AfterALostReplyOnlyADurableCallIsRetried) {
  EXPECT_EQ(AskAndLoseReply("visitor:a"), "CONNECTION_LOST MAYBE_DELIVERED");
  EXPECT_EQ(Read("visitor:a"), "once");
  actor::v1::Call retry = ActCall("visitor:a", "append: 'once'");
  retry.set_retry(true);
  EXPECT_EQ(Ask(retry), "CONNECTION_LOST MAYBE_DELIVERED");
  EXPECT_EQ(Read("visitor:a"), "once");

  EXPECT_EQ(AskAndLoseReply("probe:a"), "once");
  EXPECT_EQ(Read("probe:a"), "once");
  const auto stats = cluster_.node(cluster_.OwnerOf("probe:a"))->virtual_actors().stats().All();
  EXPECT_EQ(std::ranges::find(stats, "probe", [](const auto& type) { return type.first; })->second->duplicates, 1U);
}

TEST_F(TurnTest, ARetryGetsTheFirstResultFromAnyOwner) {
  const actor::v1::Call first = WithId(ActCall("probe:a", "append: 'a'"), 1);
  const actor::v1::Call failing = WithId(ActCall("probe:a", "append: 'b' fragile: true"), 2);
  const actor::v1::Call told = WithId(ActCall("probe:a", "append: 'c'"), 3);
  const auto expect_first_results = [&] {
    EXPECT_EQ(Ask(first), "a");
    EXPECT_EQ(Ask(failing), "APPLICATION DELIVERED");
    EXPECT_EQ(Tell(told), "accepted");
    EXPECT_EQ(Read("probe:a"), "a,c");
    EXPECT_EQ(world_.runs, (Strings{"a", "b", "c"}));
  };
  world_.broken = true;
  expect_first_results();
  world_.broken = false;
  expect_first_results();
  cluster_.Kill(cluster_.OwnerOf("probe:a"));
  expect_first_results();
}

TEST_F(TurnTest, ConcurrentDuplicatesTakeEffectOnce) {
  for (const actor::v1::Call& call :
       {WithId(ActCall("probe:a", "append: 'a'"), 1), WithKey(ActCall("probe:b", "append: 'a'"), "key")}) {
    std::vector<Pending<actor::v1::Reply>> replies(6);
    for (size_t i = 0; i < replies.size(); ++i) {
      cluster_.BeginAsk(StrCat("n", 1 + i % 3), call, Seconds(5), ActorCluster::Into(replies[i]));
    }
    for (const auto& reply : replies) EXPECT_EQ(Describe(cluster_.Await(reply)), "a");
    EXPECT_EQ(Stored(call.actor()), "a");
  }
}

TEST_F(TurnTest, AnAcknowledgedRequestIdLosesItsReceiptAndNeverRunsAgain) {
  const actor::v1::Call first = WithId(ActCall("probe:a", "append: 'a'"), 1);
  Ask(first);
  EXPECT_EQ(Ask(WithId(ActCall("probe:a", "append: 'b'"), 2, /*first_unacked=*/2)), "a,b");
  EXPECT_EQ(Head("probe:a").receipts(0).receipts_size(), 1);
  RestartAll();
  EXPECT_EQ(Ask(first), "REQUEST_ID_IN_USE NOT_DELIVERED");
  EXPECT_EQ(Read("probe:a"), "a,b");
}

TEST_F(TurnTest, AnotherCallUnderAKnownRequestIdIsRefusedBeforeItsHandlerRuns) {
  const actor::v1::Call first = WithId(ActCall("probe:a", "append: 'a'"), 1);
  std::vector<Pending<actor::v1::Reply>> replies(3);
  for (size_t i = 0; i < replies.size(); ++i) {
    actor::v1::Call copy = first;
    copy.mutable_request_id()->set_nonce(i);
    cluster_.BeginAsk("n1", copy, Seconds(5), ActorCluster::Into(replies[i]));
  }
  std::vector<std::string> results;
  results.reserve(replies.size());
  for (const auto& reply : replies) results.push_back(Describe(cluster_.Await(reply)));
  const std::string refused = "REQUEST_ID_IN_USE NOT_DELIVERED";
  EXPECT_THAT(results, testing::ElementsAre("a", refused, refused));
  RestartAll();
  EXPECT_EQ(Ask(WithId(ActCall("probe:a", "append: 'b'"), 1)), refused);
  EXPECT_EQ(Ask(first), "a");
  EXPECT_EQ(Stored("probe:a"), "a");
}

TEST_F(TurnTest, ReceiptsThatDoNotFitIntoTheHeadGetRowsUntilTheyExpire) {
  const auto call = [](int i) {
    return WithId(ActCall("probe:a", StrCat("append: '", i, "' reply_padding: 6000")), i);
  };
  Strings replies;
  for (int i = 1; i <= 6; ++i) replies.push_back(Ask(call(i)));
  EXPECT_EQ(CountRows("t"), 4U);
  RestartAll();
  for (int i = 1; i <= 6; ++i) EXPECT_EQ(Ask(call(i)), replies[i - 1]);
  EXPECT_EQ(Read("probe:a"), "1,2,3,4,5,6");
  SweepAfter(absl::ZeroDuration());
  EXPECT_EQ(CountRows("t"), 0U);
}

TEST_F(TurnTest, AnIdempotencyKeyOutlastsReceiptsAndBelongsToOneMessage) {
  const actor::v1::Call call = WithKey(ActCall("probe:a", "append: 'a'"), "order {7}");
  EXPECT_EQ(Ask(call), "a");
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "a,b");
  // The shard's clock has not seen this day pass.
  RestartAll(kIdempotencyRetention * 2);
  SweepAfter(absl::ZeroDuration());
  EXPECT_EQ(Ask(WithId(call, 1)), "a");
  EXPECT_EQ(Ask(WithKey(ActCall("probe:a", "append: 'other'"), "order {7}")), "DUPLICATE NOT_DELIVERED");
  EXPECT_EQ(Read("probe:a"), "a,b");
  EXPECT_EQ(Ask(WithKey(ActCall("probe:b", "append: 'other'"), "order {7}")), "other");
}

TEST_F(TurnTest, ARestoredIdempotencyKeyExpiresAfterADay) {
  const actor::v1::Call call = WithKey(ActCall("probe:a", "append: 'a'"), "key");
  Ask(call);
  StampAsRestored(durable::ActorKeys("probe:a").Idempotency("key"));
  SweepAfter(kIdempotencyRetention - absl::Hours(1));
  EXPECT_EQ(Ask(call), "a");
  SweepAfter(absl::Hours(1));
  EXPECT_EQ(Ask(call), "a,a");
}

TEST_F(TurnTest, NestedAsksMayReadAndNeedAKeyToWrite) {
  Act("probe:b", "append: 'b'");
  EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'probe:b'")), "b");
  EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'probe:b' act { append: 'x' }")), "APPLICATION DELIVERED");
  EXPECT_TRUE(LastErrorSays("give an idempotency key")) << last_error_;
  // A turn that may run again cannot hide behind an actor that is not durable.
  EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'visitor:v' relay { actor: 'probe:b' act { append: 'x' } }")),
            "APPLICATION DELIVERED");
  EXPECT_EQ(Stored("probe:a"), "relayed");
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'probe:b' idempotency_key: 'k' act { append: 'c' }")), "b,c");
  }
  EXPECT_EQ(Ask(RelayCall("visitor:v", "actor: 'probe:b' act { append: 'd' }")), "b,c,d");
}

TEST_F(TurnTest, ACallCycleFailsAtOnceAndCommitsNothing) {
  const Instant began = cluster_.Now();
  EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'probe:a'")), "CALL_CYCLE MAYBE_DELIVERED");
  EXPECT_TRUE(LastErrorSays("call cycle")) << last_error_;
  EXPECT_EQ(Ask(RelayCall("probe:a", "actor: 'probe:b' idempotency_key: 'k' relay { actor: 'probe:a' }")),
            "CALL_CYCLE MAYBE_DELIVERED");
  EXPECT_TRUE(absl::IsFailedPrecondition(last_error_)) << last_error_;
  EXPECT_TRUE(LastErrorSays("probe:a -> probe:b -> probe:a")) << last_error_;
  EXPECT_LT(cluster_.Now() - began, Seconds(1));
  EXPECT_EQ(Read("probe:a") + Read("probe:b"), "");
  EXPECT_EQ(CountRows(""), 0U);
}

TEST_F(TurnTest, StateThatCannotBeDecodedSuspendsTheActorAndIsKept) {
  const auto store = [&](const std::string& state) {
    EditRow(durable::ActorKeys("probe:a").Head(), [&](std::string& row) {
      durable::pb::ActorHead head;
      ASSERT_TRUE(head.ParseFromString(row));
      head.mutable_state()->set_protobuf(state);
      row = head.SerializeAsString();
    });
  };
  Act("probe:a", "append: 'a'");
  const std::string intact = Head("probe:a").state().protobuf();
  store("\xff");
  // The owner's copy is now out of date, so the fence rejects the commit.
  EXPECT_EQ(Act("probe:a", "append: 'asked'"), "SUSPENDED MAYBE_DELIVERED");
  EXPECT_EQ(Read("probe:a"), "SUSPENDED NOT_DELIVERED");
  EXPECT_EQ(Tell(ActCall("probe:a", "append: 'told'")), "accepted");
  cluster_.RunFor(Minutes(1));
  EXPECT_EQ(Head("probe:a").state().protobuf(), "\xff");
  EXPECT_EQ(Head("probe:a").dead_letters(), 0U);
  store(intact);
  EXPECT_EQ(AwaitStored("probe:a", "a,told"), "a,told");
}

TEST_F(TurnTest, AHeadThatCannotBeParsedSuspendsTheActorAndIsKept) {
  const std::string key = durable::ActorKeys("probe:a").Head();
  Act("probe:a", "append: 'a'");
  EditRow(key, [](std::string& row) { row = "\xff"; });
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "SUSPENDED MAYBE_DELIVERED");
  EXPECT_EQ(Tell(ActCall("probe:a", "append: 'c'")), "SUSPENDED NOT_DELIVERED");
  EditRow(key, [](std::string& row) { EXPECT_EQ(row, "\xff"); });
}

TEST_F(TurnTest, ANewerProgramUpgradesStateAndAnOlderOneSuspendsIt) {
  Act("probe:a", "append: 'a'");
  world_.schema_version = 2;
  world_.upgrade_fails = true;
  RestartAll();
  EXPECT_EQ(Read("probe:a"), "SUSPENDED NOT_DELIVERED");
  world_.upgrade_fails = false;
  EXPECT_EQ(Read("probe:a"), "a,upgraded from 1");
  EXPECT_EQ(Head("probe:a").state().version(), 1U);
  EXPECT_EQ(Act("probe:a", "append: 'b'"), "a,upgraded from 1,b");
  EXPECT_EQ(Head("probe:a").state().version(), 2U);

  world_.schema_version = 1;
  RestartAll();
  EXPECT_EQ(Act("probe:a", "append: 'c'"), "SUSPENDED NOT_DELIVERED");
  EXPECT_TRUE(LastErrorSays("schema version 2")) << last_error_;
  EXPECT_EQ(Stored("probe:a"), "a,upgraded from 1,b");
}

}  // namespace
}  // namespace troupe::sim
