// The inboxes, outboxes and reminders of durable actors on whole nodes.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/due_window.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/virtual_runtime.h"
#include "tests/sim/actors/probe_fixture.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Minutes;
using absl::Seconds;
using absl::StrCat;
using durable::pb::OwnerCall;

std::string SendOf(const std::string& actor, const std::string& append) {
  return StrCat("sends { actor: '", actor, "' act { append: '", append, "' } } ");
}

class QueueTest : public ProbeFixture {
 protected:
  static constexpr size_t kSmallLimit = 4;

  void SetUp() override { Start(); }

  // The actor keeps its inbox, and handles nothing.
  void Suspend(const std::string& actor) {
    world_.schema_version = 2;
    Act(actor, "state_padding: 1");
    world_.schema_version = 1;
    RestartAll();
  }
  // Suspends the actor, and fills its inbox until it refuses other actors, whose messages then stay in their outboxes.
  // All queues get kSmallLimit, so that this takes few messages.
  void Flood(const std::string& actor) {
    Suspend(actor);
    for (const char* node : {"n1", "n2", "n3"}) {
      cluster_.Kill(node);
      cluster_.Start(node);
      cluster_.node(node)->virtual_actors().owners().set_queue_limit(kSmallLimit);
    }
    Start();
    const std::string turn = Repeated(StrCat("sends { actor: '", actor, "' } "), kMaxTurnRows);
    const size_t turns = kOverflowMessagesFactor * kSmallLimit / kMaxTurnRows + 1;
    ASSERT_EQ(Act("probe:client", Repeated(StrCat("sends { actor: 'probe:filler' act { ", turn, "} } "), turns)), "");
    ASSERT_TRUE(cluster_.Eventually([&] { return durable::IsFlooded(Head(actor), kSmallLimit); }));
  }
};

TEST_F(QueueTest, AnAskSeesEveryTellThatWasAcknowledged) {
  std::vector<std::string> told;
  for (int i = 0; i < 20; ++i) {
    via_ = StrCat("n", 1 + i % 3);
    ASSERT_EQ(Tell(ActCall("probe:a", StrCat("append: '", i, "'"))), "accepted");
    told.push_back(StrCat(i));
    via_ = cluster_.OwnerOf("probe:a");
    ASSERT_EQ(Read("probe:a"), absl::StrJoin(told, ","));
  }
}

TEST_F(QueueTest, AnAcknowledgedTellSurvivesAPowerLoss) {
  via_ = cluster_.OwnerOf("probe:a");
  ASSERT_EQ(Tell(ActCall("probe:a", "append: 'a' " + SendOf("probe:b", "b"))), "accepted");
  RestartAll();
  EXPECT_EQ(AwaitStored("probe:b", "b"), "b");
  EXPECT_EQ(Stored("probe:a"), "a");
}

TEST_F(QueueTest, OnlyAnActorMaySendAnInternalMessage) {
  EXPECT_EQ(Tell(CallTo("probe:b", test::probe::Secret())), "UNKNOWN_MESSAGE NOT_DELIVERED");
  Act("probe:a", "sends { actor: 'probe:b' secret: true }");
  EXPECT_EQ(AwaitStored("probe:b", "secret from probe:a"), "secret from probe:a");
}

TEST_F(QueueTest, AFailingMessageIsTriedFiveTimesAndCanBeReplayed) {
  world_.broken = true;
  const Instant began = cluster_.Now();
  Tell(ActCall("probe:a", "append: 'fragile' fragile: true " + SendOf("probe:b", "sent")));
  Tell(ActCall("probe:a", "append: 'later'"));
  EXPECT_EQ(Act("probe:a", "append: 'asked'"), "asked");
  EXPECT_EQ(AwaitStored("probe:a", "asked,later"), "asked,later");
  EXPECT_GE(cluster_.Now() - began, Milliseconds(8500));
  EXPECT_EQ(Runs("fragile"), kMaxTurnAttempts);
  EXPECT_EQ(Runs("sent"), 0U);

  world_.broken = false;
  RestartAll();
  const auto letters = cluster_.DeadLettersOf("probe:a").value();
  ASSERT_EQ(letters.size(), 1U);
  EXPECT_EQ(letters[0].error(), "the world is broken");
  EXPECT_TRUE(cluster_.ResolveDeadLetter(OwnerCall::REPLAY, "probe:a", letters[0].sequence()).ok());
  EXPECT_TRUE(absl::IsNotFound(cluster_.ResolveDeadLetter(OwnerCall::REPLAY, "probe:a", letters[0].sequence())));
  EXPECT_EQ(AwaitStored("probe:b", "sent"), "sent");
  EXPECT_EQ(Read("probe:a"), "asked,later,fragile");
  EXPECT_EQ(Head("probe:a").dead_letters() + CountRows("x"), 0U);
}

TEST_F(QueueTest, AMessageThatRecoversKeepsItsPlace) {
  world_.broken = true;
  Tell(ActCall("probe:a", "append: 'first' fragile: true"));
  Tell(ActCall("probe:a", "append: 'second'"));
  cluster_.RunFor(Seconds(1));
  world_.broken = false;
  EXPECT_EQ(AwaitStored("probe:a", "first,second"), "first,second");
  EXPECT_EQ(CountRows("x"), 0U);
}

TEST_F(QueueTest, ADiscardedDeadLetterNeverRuns) {
  Tell(ActCall("probe:a", "append: 'a' throws: true"));
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").dead_letters() == 1; }));
  const uint64_t number = cluster_.DeadLettersOf("probe:a").value().at(0).sequence();
  EXPECT_TRUE(cluster_.ResolveDeadLetter(OwnerCall::DISCARD, "probe:a", number).ok());
  EXPECT_EQ(Read("probe:a"), "");
  EXPECT_EQ(Runs("a"), kMaxTurnAttempts);
  EXPECT_EQ(Head("probe:a").dead_letters() + CountRows("x"), 0U);
}

TEST_F(QueueTest, AMessageThatCrashesEveryOwnerBecomesADeadLetter) {
  // Waiting for the acknowledgement could let the first turn commit before its crash.
  cluster_.BeginTell("n1", ActCall("probe:a", "append: 'poison'"), ActorCluster::kTimeout, [](const auto&) {});
  size_t crashes = 0;
  while (crashes < 10 && cluster_.simulator().RunUntil([&] { return Runs("poison") > crashes; }, Seconds(30))) {
    ++crashes;
    const std::string host = world_.hooks.back().substr(std::string("probe:a on ").size());
    cluster_.Kill(host);
    cluster_.Start(host);
  }
  EXPECT_EQ(crashes, 1 + kMaxTurnAttempts);
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
  EXPECT_EQ(Act("probe:a", "append: 'a'"), "a");
}

TEST_F(QueueTest, ARequestGetsItsReplyOrErrorAndNeverBecomesADeadLetter) {
  world_.broken = true;
  Act("probe:a",
      "sends { actor: 'probe:b' tag: 1 act { append: 'b' } }"
      "sends { actor: 'probe:b' tag: 2 act { append: 'final' fail: 5 } }"
      "sends { actor: 'probe:b' tag: 3 act { append: 'transient' fragile: true } }");
  const std::string responses = "response 1 OK 1,response 2 NOT_FOUND 0,response 3 UNAVAILABLE 0";
  EXPECT_EQ(AwaitStored("probe:a", responses), responses);
  EXPECT_EQ(Runs("final"), 1U);
  EXPECT_EQ(Runs("transient"), kMaxTurnAttempts);
  EXPECT_EQ(Stored("probe:b"), "b");
  EXPECT_EQ(CountRows("x"), 0U);
}

TEST_F(QueueTest, FullQueuesPushBackAndThenDrainInOrder) {
  Flood("probe:b");
  std::vector<std::string> sent;
  std::string act = "append: 'turn' ";
  for (size_t i = 0; i < kSmallLimit; ++i) act += SendOf("probe:b", sent.emplace_back(StrCat(i)));
  ASSERT_EQ(Act("probe:a", act), "turn") << last_error_;
  cluster_.RunFor(Milliseconds(500));
  const std::string state = Stored("probe:a");
  EXPECT_EQ(Act("probe:a", act), "OVERLOADED MAYBE_DELIVERED");
  EXPECT_TRUE(LastErrorSays("the outbox of probe:a is full")) << last_error_;
  EXPECT_FALSE(LastErrorSays("cannot deliver to")) << last_error_;
  EXPECT_EQ(Read("probe:a"), state);
  EXPECT_EQ(Tell(ActCall("probe:b", "append: 'rejected'")), "MAILBOX_FULL NOT_DELIVERED");
  EXPECT_EQ(Head("probe:a").outbox().size(), kSmallLimit);

  // A message from the inbox waits for space, and does not fail.
  EXPECT_EQ(Tell(ActCall("probe:a", SendOf("probe:b", "last"))), "accepted");
  cluster_.RunFor(Seconds(15));
  sent.emplace_back("last");
  world_.schema_version = 2;
  const std::string all = absl::StrJoin(sent, ",");
  EXPECT_TRUE(cluster_.Eventually([&] { return Stored("probe:b") == all; }, Minutes(5))) << Stored("probe:b");
  EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") + CountRows("x") == 0; }));
}

TEST_F(QueueTest, WhatADeletedActorHasSentIsStillDelivered) {
  Flood("probe:full");
  Act("probe:a", "append: 'a' " + SendOf("probe:full", "before"));
  OwnerCall deletion;
  deletion.set_kind(OwnerCall::DELETE);
  deletion.mutable_call()->set_actor("probe:a");
  ASSERT_EQ(cluster_.Route(deletion).status(), absl::OkStatus());
  Act("probe:a", SendOf("probe:full", "after"));
  ASSERT_EQ(Head("probe:a").outbox().size(), 2U);
  world_.schema_version = 2;
  EXPECT_TRUE(cluster_.Eventually([&] { return Stored("probe:full") == "before,after"; }, Minutes(5)));
}

TEST_F(QueueTest, ATargetThatRefusesDelaysNoOther) {
  const auto elsewhere = [&](const auto& actor) { return cluster_.ShardOf(actor) != cluster_.ShardOf("probe:b"); };
  const std::string other = FindActor("probe", elsewhere);
  Flood("probe:b");
  Act("probe:a", SendOf("probe:b", "b") + SendOf(other, "1"));
  Act("probe:a", SendOf(other, "2"));
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored(other), "1,2");
  EXPECT_EQ(Stored("probe:b"), "");
}

TEST_F(QueueTest, ManyUnreachableTargetsDoNotStarveAHealthyOne) {
  const std::string owner = cluster_.OwnerOf("probe:a"), unreachable = OtherNodeThan(owner);
  std::string sends;
  for (int id = 0, count = 0; count < 300; ++id) {
    const std::string target = StrCat("probe:far", id);
    if (cluster_.OwnerOf(target) != unreachable) continue;
    sends += SendOf(target, "far");
    ++count;
  }
  const std::string healthy = FindActor("probe", [&](const auto& actor) { return cluster_.OwnerOf(actor) == owner; });
  cluster_.network().CutLane(owner + ":7101", unreachable + ":7101", Lane::kActors);
  via_ = owner;
  Act("probe:a", sends + SendOf(healthy, "near"));
  EXPECT_TRUE(cluster_.Eventually([&] { return Runs("near") == 1; }));
  EXPECT_EQ(Runs("far"), 0U);
  cluster_.Heal();
  EXPECT_TRUE(cluster_.Eventually([&] { return Runs("far") == 300; }));
}

TEST_F(QueueTest, AMessageWaitsTenMinutesForTheTypeThatItsTurnSendsTo) {
  Tell(ActCall("probe:a", SendOf("nobody:b", "b")));
  cluster_.RunFor(Minutes(9));
  EXPECT_EQ(Head("probe:a").inbox().size(), 1U);
  cluster_.RunFor(Minutes(2));
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
}

TEST_F(QueueTest, AMessageWaitsForAnUnknownTypeAsLongAsItsRetryPolicyAllows) {
  world_.options.retry.max_duration = Minutes(15);
  RestartAll();
  Tell(ActCall("probe:a", SendOf("nobody:b", "b")));
  cluster_.RunFor(Minutes(14));
  EXPECT_EQ(Head("probe:a").inbox().size(), 1U);
  cluster_.RunFor(Minutes(2));
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
}

TEST_F(QueueTest, AClearedActorLeavesNoRowsAndItsNextLifeIsHeard) {
  Act("probe:a", "append: 'a' " + Repeated(SendOf("probe:b", "old"), 3));
  const actor::v1::Call clear = WithId(ActCall("probe:a", "append: 'clear' clear: true"), 1);
  EXPECT_EQ(Ask(clear), "");
  cluster_.RunFor(Minutes(1));
  EXPECT_EQ(Ask(clear), "");
  EXPECT_EQ(Runs("clear"), 1U);
  cluster_.RunFor(kReceiptRetention);
  EXPECT_EQ(CountRows(durable::ActorKeys("probe:a").Head()), 0U);
  EXPECT_EQ(cluster_.Keys(SystemKind::kActorDue).value().size(), 0U);
  // The target's mark must not take the new message for an old one.
  RestartAll();
  Act("probe:a", SendOf("probe:b", "new"));
  EXPECT_EQ(AwaitStored("probe:b", "old,old,old,new"), "old,old,old,new");
}

TEST_F(QueueTest, ARestoredMarkExpiresUnlessItsSenderMayRepeatAMessage) {
  const durable::ActorKeys target("probe:b");
  for (const char* sender : {"probe:done", "probe:stuck"}) Act(sender, SendOf("probe:b", "m"));
  ASSERT_EQ(AwaitStored("probe:b", "m,m"), "m,m");
  // This sender still has a message that is older than the mark, for a target whose inbox is flooded.
  Flood("probe:full");
  Act("probe:stuck", SendOf("probe:full", "m") + SendOf("probe:b", "m"));
  ASSERT_EQ(AwaitStored("probe:b", "m,m,m"), "m,m,m");
  for (const char* sender : {"probe:done", "probe:stuck"}) StampAsRestored(target.Mark(sender));

  SweepAfter(kMarkRetention - absl::Hours(1));
  EXPECT_EQ(CountRows(target.Mark("")), 2U);
  SweepAfter(absl::Hours(1));
  EXPECT_EQ(CountRows(target.Mark("probe:done")), 0U);
  EXPECT_EQ(CountRows(target.Mark("probe:stuck")), 1U);
}

class ReminderTest : public QueueTest {
 protected:
  static std::string Reminder(const std::string& name, const std::string& when) {
    return StrCat("reminders { name: '", name, "' ", when, " act { append: '", name, "' } } ");
  }
};

TEST_F(ReminderTest, AReminderFiresOnceOnTimeAfterPassivation) {
  Act("probe:a", Reminder("r", "after_ms: 200000"));
  cluster_.RunFor(Seconds(199.5));
  EXPECT_EQ(world_.hooks.back(), "probe:a idle");
  EXPECT_EQ(Stored("probe:a"), "");
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored("probe:a"), "r");
  cluster_.RunFor(Minutes(1));
  EXPECT_EQ(Stored("probe:a"), "r");
  EXPECT_EQ(cluster_.Keys(SystemKind::kActorDue).value().size(), 0U);
}

TEST_F(ReminderTest, AnIntervalRepeatsUntilItIsCancelled) {
  Act("probe:a", Reminder("r", "every_ms: 1000"));
  cluster_.RunFor(Seconds(3.5));
  EXPECT_EQ(Act("probe:a", Reminder("r", "cancel: true")), "r,r,r");
  cluster_.RunFor(Seconds(5));
  EXPECT_EQ(Stored("probe:a"), "r,r,r");
}

TEST_F(ReminderTest, AReminderReplacesTheOneOfItsName) {
  Act("probe:a", Reminder("r", "after_ms: 1000") + Reminder("s", "after_ms: 2000"));
  Act("probe:a", Reminder("r", "after_ms: 3000"));
  cluster_.RunFor(Seconds(5));
  EXPECT_EQ(Stored("probe:a"), "s,r");
}

TEST_F(ReminderTest, CancellingRemovesATickThatIsWaitingInTheInbox) {
  world_.broken = true;
  Act("probe:a", Reminder("r", "after_ms: 500"));
  Tell(ActCall("probe:a", "append: 'blocker' fragile: true"));
  cluster_.RunFor(Seconds(1));
  ASSERT_EQ(Head("probe:a").inbox().size(), 2U);
  Act("probe:a", Reminder("r", "cancel: true"));
  world_.broken = false;
  cluster_.RunFor(Seconds(10));
  EXPECT_EQ(Stored("probe:a"), "blocker");
}

TEST_F(ReminderTest, TicksCannotGrowABlockedInboxWithoutLimit) {
  Tell(ActCall("probe:a", SendOf("nobody:b", "b")));
  const auto remind = [&](size_t round) {
    std::string act = "append: 'set' ";
    for (size_t i = 0; i < kMaxReminders; ++i) act += Reminder(StrCat(round, "/", i), "after_ms: 0");
    return Act("probe:a", act);
  };
  constexpr size_t kRounds = 2 * kMaxQueueMessages / kMaxReminders;
  for (size_t round = 0; round < kRounds; ++round) ASSERT_TRUE(remind(round).starts_with("set")) << last_error_;
  EXPECT_EQ(remind(kRounds), "OVERLOADED MAYBE_DELIVERED");
  EXPECT_EQ(Head("probe:a").inbox().size(), 1 + 2 * kMaxQueueMessages);
}

TEST_F(ReminderTest, ACronScheduleFollowsTheWallClockAndRepeatsNoTick) {
  cluster_.ShiftWallClocks(absl::FromUnixSeconds(0) + absl::Hours(1) + Seconds(30) -
                           cluster_.AnyNode().system().executor().WallTime());
  Act("probe:a", Reminder("r", "cron: '*/2 * * * *'"));
  cluster_.RunFor(Seconds(89));
  EXPECT_EQ(Stored("probe:a"), "");
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Stored("probe:a"), "r");
  cluster_.ShiftWallClocks(-Minutes(1));
  cluster_.RunFor(Minutes(2));
  EXPECT_EQ(Stored("probe:a"), "r");
  cluster_.ShiftWallClocks(Minutes(7));
  EXPECT_EQ(AwaitStored("probe:a", "r,r missed 3"), "r,r missed 3");
}

TEST_F(ReminderTest, RemindersSurviveARestartOfTheClusterAndReportMissedTicks) {
  Act("probe:once", Reminder("r", "after_ms: 60000"));
  Act("probe:interval", Reminder("r", "every_ms: 600000"));
  Act("probe:later", Reminder("r", "after_ms: 3700000"));
  RestartAll(absl::Hours(1));
  EXPECT_EQ(AwaitStored("probe:once", "r"), "r");
  EXPECT_EQ(AwaitStored("probe:interval", "r missed 5"), "r missed 5");
  EXPECT_EQ(Stored("probe:later"), "");
  cluster_.RunFor(Seconds(101));
  EXPECT_EQ(Stored("probe:later"), "r");
}

TEST_F(ReminderTest, AShardFiresMoreRemindersThanItsWindowHolds) {
  std::vector<std::string> actors;
  for (int id = 0; actors.size() < durable::DueWindow::kMaxKeys + 200; ++id) {
    if (std::string actor = StrCat("probe:", id); cluster_.ShardOf(actor) == cluster_.shard_map().ShardAt(0))
      actors.push_back(actor);
  }
  // The first round overflows the window, and the second finds the index after a restart.
  for (const std::string name : {"live", "recovered"}) {
    std::vector<Pending<actor::v1::Reply>> replies(actors.size());
    for (size_t i = 0; i < actors.size(); ++i) {
      cluster_.BeginAsk("n1", ActCall(actors[i], Reminder(name, "after_ms: 10000")), Seconds(5),
                        ActorCluster::Into(replies[i]));
      if (i % 100 == 0) cluster_.RunFor(Milliseconds(20));
    }
    for (const auto& reply : replies) ASSERT_TRUE(cluster_.Await(reply).ok());
    if (name == "recovered") RestartAll(Minutes(1));
    cluster_.RunFor(Seconds(20));
    EXPECT_EQ(Runs(name), actors.size()) << name;
  }
  for (const std::string& actor : actors) ASSERT_EQ(Stored(actor), "live,recovered") << actor;
}

}  // namespace
}  // namespace troupe::sim
