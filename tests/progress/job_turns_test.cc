// What the handlers of background jobs use: attempt numbers, self-deletion, request timeouts and inbox capacities.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "durable/actors/actor_limits.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/worker_fixture.h"

namespace troupe::sim {
namespace {

class JobTurnsTest : public WorkerFixture {
 protected:
  static constexpr int64_t kHourMs = 3'600'000;

  static std::string Clerk(int capacity = 0) {
    return absl::StrCat("concurrency: 4 types { name: 'clerk' durable: true inbox_capacity: ", capacity,
                        " methods { name: 'add' } methods { name: 'script' } methods { name: 'note' internal: true }"
                        " methods { name: 'peek' read_only: true } }");
  }
  static std::string Request(const std::string& target, int tag, int64_t timeout_ms,
                             const std::string& act = "append: 'asked'") {
    return absl::StrCat("sends { actor: '", target, "' tag: ", tag, " timeout_ms: ", timeout_ms, " act { ", act,
                        " } }");
  }
  // Its inbox waits while the world is broken, and asks pass it.
  void Block(const std::string& actor, const std::string& act = "") {
    world_.broken = true;
    ASSERT_EQ(Tell(ActCall(actor, "fragile: true retry_after_ms: 500 " + act)), "accepted");
  }
  void Drain() {
    world_.broken = false;
    EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") + CountRows("w") == 0; }, absl::Minutes(1)));
    cluster_.RunFor(absl::Seconds(1));
  }
  void Delete(const std::string& actor) {
    durable::pb::OwnerCall call;
    call.set_kind(durable::pb::OwnerCall::DELETE);
    call.mutable_call()->set_actor(actor);
    ASSERT_TRUE(cluster_.Route(call).ok());
  }
  // The number of tells that it accepts, up to 10.
  int Fill(const actor::v1::Call& tell) {
    int accepted = 0;
    while (accepted < 10 && Tell(tell) == "accepted") ++accepted;
    return accepted;
  }
};

TEST_F(JobTurnsTest, AttemptsCountFailuresThroughARestartAndBeginAgainWithAReplay) {
  world_.broken = true;
  Tell(ActCall("probe:a", "fragile: true"));
  Tell(ActCall("probe:a", "append: 'next'"));
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().failures() == 4; }));
  RestartAll();
  ASSERT_EQ(AwaitStored("probe:a", "next"), "next");
  world_.broken = false;
  const uint64_t letter = cluster_.DeadLettersOf("probe:a").value().at(0).sequence();
  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "probe:a", letter).ok());
  Act("probe:a", "");
  EXPECT_EQ(world_.attempts, (std::vector<uint32_t>{1, 2, 3, 4, 5, /*next*/ 1, /*replay*/ 1, /*ask*/ 1}));
}

TEST_F(JobTurnsTest, AnActorThatDeletesItselfRepliesSendsAndLeavesNoRow) {
  world_.broken = true;
  Tell(ActCall("probe:a", "fragile: true no_retry: true"));
  Act("probe:a", "append: 'old' reminders { name: 'r' every_ms: 30000 act { append: 'tick' } }");
  EXPECT_EQ(Act("probe:a", "deletes: true fail: 9"), "APPLICATION DELIVERED");
  ASSERT_EQ(Head("probe:a").dead_letters(), 1U);
  const actor::v1::Call last = WithId(ActCall("probe:a", R"(append: 'last' deletes: true
      reminders { name: 'new' after_ms: 0 act { append: 'tick' } } sends { actor: 'probe:b' act { append: 'sent' } })"),
                                      1);
  EXPECT_EQ(Ask(last), "old,last");
  EXPECT_EQ(Ask(last), "old,last");
  Drain();
  EXPECT_EQ(Stored("probe:b"), "sent");
  EXPECT_FALSE(durable::HoldsData(Head("probe:a")));

  cluster_.RunFor(kReceiptRetention + absl::Seconds(30));
  EXPECT_EQ(Runs("tick"), 0U);
  for (const SystemKind kind : {SystemKind::kActor, SystemKind::kActorDue}) {
    const std::vector<std::string> keys = cluster_.Keys(kind).value();
    for (const std::string& key : keys) EXPECT_NE(durable::ActorOfKey(key), "probe:a") << key;
  }
}

TEST_F(JobTurnsTest, WaitingMessagesOutliveASelfDeletionButTicksDoNot) {
  Block("probe:a", "append: 'old' deletes: true");
  Tell(ActCall("probe:a", "append: 'told' reminders { name: '1099' after_ms: 0 act { append: 'new tick' } }"));
  // They take several commits to remove, and the last are in the overflow.
  for (int first = 0; first < 1100; first += 50) {
    std::string reminders;
    for (int i = first; i < first + 50; ++i) {
      absl::StrAppend(&reminders, "reminders { name: '", i, "' after_ms: 0 act { append: 'tick' } }");
    }
    ASSERT_EQ(Act("probe:a", reminders), "") << last_error_;
  }
  Act("probe:b", Request("probe:a", 1, kHourMs));
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().size() == 1103; }));
  world_.broken = false;
  for (int i = 0; i < 10'000 && !Head("probe:a").deleting(); ++i) cluster_.RunFor(absl::Microseconds(100));
  RestartAll();
  Drain();
  EXPECT_EQ(Stored("probe:a"), "told,asked,new tick");
  EXPECT_EQ(Stored("probe:b"), "response 1 OK 2");
}

TEST_F(JobTurnsTest, ATickThatIsLoadedLongAfterASelfDeletionDoesNotReviveTheActor) {
  Block("probe:a", "deletes: true");
  for (size_t i = 1; i <= 3; ++i) {
    Act("probe:b", Repeated("sends { actor: 'probe:a' }", kMaxTurnRows));
    ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().size() == 1 + i * kMaxTurnRows; }));
  }
  Act("probe:a", "reminders { name: 'r' every_ms: 100 act { append: 'tick' } }");
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").overflow().ticks_size() == 1; }));
  Drain();
  EXPECT_EQ(Runs("tick"), 0U);
  EXPECT_FALSE(durable::HoldsData(Head("probe:a")));
}

TEST_F(JobTurnsTest, TheTurnsThatAWorkerRunsAfterADeletionRunAgain) {
  const FakeWorker& worker = Connect("n1", Clerk());
  Call("clerk:a", "add", "40");
  Begin(MethodCall("clerk:a", "add", "1"));
  Begin(MethodCall("clerk:a", "script", "deletes_actor: true state_json: '7'"));
  EXPECT_EQ(Call("clerk:a", "add", "2"), "2");
  EXPECT_EQ(worker.passivated, 1);
}

TEST_F(JobTurnsTest, ATimeoutIsTheOnlyOutcomeThroughARestart) {
  Block("probe:b");
  Act("probe:a", Request("probe:b", 1, 20'000) + Request("probe:b", 2, kHourMs) + Request("probe:b", 3, 2000));
  cluster_.RunFor(absl::Milliseconds(1800));
  EXPECT_EQ(Stored("probe:a"), "");
  cluster_.RunFor(absl::Milliseconds(400));
  EXPECT_EQ(Stored("probe:a"), "timeout 3");
  RestartAll();
  EXPECT_EQ(AwaitStored("probe:a", "timeout 3,timeout 1"), "timeout 3,timeout 1");
  Drain();
  EXPECT_EQ(Stored("probe:a"), "timeout 3,timeout 1,response 2 OK 2");
  EXPECT_EQ(Stored("probe:b"), "asked,asked,asked");
  EXPECT_EQ(Head("probe:a").due_ms(), 0);
}

TEST_F(JobTurnsTest, ALateReplyIsNotTakenForANewerRequestWhenClocksGoBack) {
  Block("probe:b");
  Act("probe:a", Request("probe:b", 1, 100));
  ASSERT_EQ(AwaitStored("probe:a", "timeout 1"), "timeout 1");
  Act("probe:a", Request("probe:b", 2, kHourMs) + Request("probe:c", 3, 1000, "fail: 4"));
  ASSERT_EQ(AwaitStored("probe:a", "timeout 1,timeout 3"), "timeout 1,timeout 3");
  cluster_.ShiftWallClocks(-absl::Seconds(10));
  Act("probe:a", Request("probe:d", 4, 1000));
  Drain();
  EXPECT_EQ(Stored("probe:a"), "timeout 1,timeout 3,response 4 OK 1,response 2 OK 2");
}

TEST_F(JobTurnsTest, ATimeoutNeedsNoHostOnEitherSide) {
  Connect("n2").Kill();
  FakeWorker& first = Connect("n1", Clerk());
  Call("clerk:a", "script",
       "sends { actor: 'tally:b' method: 'add' json: '1' reply_method: 'note' context_json: '7' timeout_ms: 3000 }");
  first.Kill();
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("clerk:a").inbox().size() == 1; }));
  Connect("n2");
  const FakeWorker& second = Connect("n3", Clerk());
  Drain();
  EXPECT_EQ(second.notes, std::vector<std::string>{
                              R"(tally:b {"context":7,"timed_out":true,"error":{"code":"DEADLINE_EXCEEDED","message":)"
                              R"("tally:b has not replied within 3s; the request may still take effect"}})"});
  EXPECT_EQ(Call("tally:b", "get"), "1");
}

TEST_F(JobTurnsTest, ReplayedTicksOutliveTheirReminder) {
  world_.broken = true;
  for (uint32_t i = 1; i <= 3; ++i) {
    Act("probe:a", R"(reminders { name: 'bill' after_ms: 0 act { append: 'billed' fragile: true no_retry: true
                      reminders { name: 'bill' after_ms: 86400000 } } })");
    ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").dead_letters() == i; }));
  }
  Block("probe:a");
  const auto letters = cluster_.DeadLettersOf("probe:a");
  for (const auto& letter : letters.value()) {
    ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "probe:a", letter.sequence()).ok());
  }
  Drain();
  EXPECT_EQ(Stored("probe:a"), "billed,billed,billed");
}

TEST_F(JobTurnsTest, AReplayedTickBehindALargeMessageOutlivesItsReminder) {
  world_.broken = true;
  Act("probe:a", "reminders { name: 'bill' after_ms: 0 act { append: 'billed' fragile: true no_retry: true } }");
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").dead_letters() == 1; }));
  const std::string large(300'000, 'x');
  Block("probe:a", "sends { actor: 'probe:b' act { append: '" + large + "' } }");
  const uint64_t letter = cluster_.DeadLettersOf("probe:a").value().at(0).sequence();
  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "probe:a", letter).ok());
  Act("probe:a", "reminders { name: 'bill' after_ms: 86400000 }");
  Drain();
  EXPECT_EQ(Stored("probe:a"), "billed");
}

TEST_F(JobTurnsTest, OnlyAChangedCronReminderLosesItsWaitingTick) {
  const auto cron = [](const char* name, const char* schedule) {
    return absl::StrCat("reminders { name: '", name, "' cron: '", schedule, "' act { append: '", name, "' } }");
  };
  Block("probe:a");
  Act("probe:a", cron("same", "* * * * *") + cron("changed", "* * * * *"));
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().size() == 3; }, absl::Minutes(2)));
  Act("probe:a", cron("same", "* * * * *") + cron("changed", "0 * * * *"));
  Drain();
  EXPECT_EQ(Stored("probe:a"), "same");
}

TEST_F(JobTurnsTest, ADeletionDropsTheOutcomesOfEarlierRequests) {
  Block("probe:target");
  const std::string requests = "sends { actor: 'probe:target' tag: 1 }" + Request("probe:target", 2, 5000, "") +
                               Request("probe:target", 3, kHourMs, "");
  for (const char* actor : {"probe:cancelled", "probe:restarted", "probe:quits"}) Act(actor, requests);
  Act("probe:brief", requests + "deletes: true");
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_TRUE(durable::HoldsData(Head("probe:cancelled"))) << "an actor with an open request exists";
  Delete("probe:cancelled");
  EXPECT_FALSE(durable::HoldsData(Head("probe:cancelled")));
  Delete("probe:restarted");
  Act("probe:restarted", "sends { actor: 'probe:target' tag: 4 }");
  Block("probe:quits");
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:quits").inbox().size() == 2; }));
  Act("probe:quits", "deletes: true");
  cluster_.RunFor(kReceiptRetention + absl::Seconds(30));
  RestartAll();
  Drain();
  EXPECT_EQ(Stored("probe:restarted"), "response 4 OK 0");
  cluster_.RunFor(kReceiptRetention + absl::Seconds(30));
  EXPECT_EQ(CountRows("h{probe:"), 1U);
}

TEST_F(JobTurnsTest, StoredCountsThatRelease05HasOutdatedLoseNoOutcome) {
  Block("probe:target");
  Act("probe:a", "sends { actor: 'probe:target' tag: 1 }");
  cluster_.RunFor(absl::Seconds(1));
  durable::pb::ActorHead head = Head("probe:a");
  head.mutable_outcomes()->set_count(2);
  head.mutable_inbox()->set_last(head.inbox().last() + 1);
  EditRow("h{probe:a}", [&](std::string& row) { row = head.SerializeAsString(); });
  RestartAll();
  Drain();
  EXPECT_EQ(Stored("probe:a"), "response 1 OK 0");
  EXPECT_FALSE(Head("probe:a").has_outcomes());
}

TEST_F(JobTurnsTest, ARequestHasOneOutcomeWhenItsTargetIsDeleted) {
  Block("probe:target");
  Act("probe:b", Request("probe:target", 2, 2000) + Request("probe:target", 3, kHourMs));
  ASSERT_EQ(AwaitStored("probe:b", "timeout 2"), "timeout 2");
  Delete("probe:target");
  Drain();
  EXPECT_EQ(Stored("probe:b"), "timeout 2,response 3 ABORTED 0");
}

TEST_F(JobTurnsTest, ATimeoutWhoseHandlerFailsCanBeReplayed) {
  FakeWorker& worker = Connect("n1", Clerk());
  Block("probe:b");
  Call("clerk:a", "script", "sends { actor: 'probe:b' method: 'Read' reply_method: 'note' timeout_ms: 500 }");
  worker.decodes_arguments = false;
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("clerk:a").dead_letters() == 1; }));
  worker.decodes_arguments = true;
  const uint64_t letter = cluster_.DeadLettersOf("clerk:a").value().at(0).sequence();
  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "clerk:a", letter).ok());
  Drain();
  ASSERT_EQ(worker.notes.size(), 1U);
  EXPECT_NE(worker.notes[0].find("timed_out"), std::string::npos);
}

TEST_F(JobTurnsTest, MoreRequestsThanAQueueHoldsTimeOutIntoAFullInbox) {
  constexpr int kRequests = 1200;
  constexpr int kInTurn = kMaxTurnRows / 2;
  Block("probe:a");
  Block("probe:b");
  for (int first = 1; first <= kRequests; first += kInTurn) {
    std::string sends;
    for (int i = first; i < first + kInTurn; ++i) sends += Request("probe:b", i, i % 10 == 0 ? kHourMs : 5000, "");
    ASSERT_EQ(Act("probe:a", sends), "") << last_error_;
    cluster_.RunFor(absl::Milliseconds(100));
  }
  EXPECT_EQ(Head("probe:a").reminders_size(), 0);
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").requests().count() == kRequests / 10; }));
  Drain();
  std::multiset<std::string> expected;
  for (int i = 1; i <= kRequests; ++i) {
    expected.insert(i % 10 == 0 ? absl::StrCat("response ", i, " OK 0") : absl::StrCat("timeout ", i));
  }
  const std::multiset<std::string> outcomes = absl::StrSplit(Stored("probe:a"), ',');
  EXPECT_EQ(outcomes, expected);
}

TEST_F(JobTurnsTest, ACapacityRefusesOnlyClientsTells) {
  world_.options.inbox_capacity = 2;
  RestartAll();
  Block("probe:a");
  const actor::v1::Call keyed = WithKey(ActCall("probe:a", "append: 'told'"), "k");
  EXPECT_EQ(Tell(keyed), "accepted");
  EXPECT_EQ(Tell(ActCall("probe:a", "append: 'refused'")), "MAILBOX_FULL NOT_DELIVERED");
  EXPECT_EQ(Tell(keyed), "accepted") << "a retry";
  Act("probe:a", "reminders { name: 'r' after_ms: 0 act { append: 'tick' } }" + Request("probe:a", 1, kHourMs));
  Drain();
  EXPECT_EQ(Stored("probe:a"), "told,tick,asked,response 1 OK 3");
}

TEST_F(JobTurnsTest, ACapacityIsThatOfALiveWorkerOrElseOfTheLastToConnect) {
  FakeWorker& staying = Connect("n1", Clerk(5));
  staying.delay = absl::Seconds(20);
  Connect("n2", Clerk(3)).Kill();
  cluster_.RunFor(absl::Seconds(2));
  via_ = "n3";
  EXPECT_EQ(Fill(MethodCall("clerk:a", "add", "1")), 5);
  staying.Kill();
  RestartAll();
  EXPECT_EQ(Fill(MethodCall("clerk:b", "add", "1")), 3);
  Connect("n1", Clerk(1));
  Drain();
  EXPECT_EQ(Call("clerk:a", "add", "0"), "5");
}

TEST_F(JobTurnsTest, BadInputChangesNothing) {
  for (const int64_t timeout_ms : {int64_t{0}, int64_t{-1}, 366 * 24 * kHourMs}) {
    EXPECT_EQ(Act("probe:a", "append: 'a' " + Request("probe:b", 1, timeout_ms)), "MALFORMED DELIVERED");
  }
  EXPECT_EQ(Act("probe:a", Repeated(Request("probe:b", 1, 1), kMaxTurnRows / 2 + 1)), "TOO_LARGE DELIVERED");
  EXPECT_EQ(Act("visitor:a", "deletes: true"), "MALFORMED DELIVERED");
  EXPECT_EQ(Stored("probe:a") + Stored("probe:b"), "");

  for (const std::string& open :
       {Clerk(1025), std::string("types { name: 'v' inbox_capacity: 1 methods { name: 'a' } }")}) {
    EXPECT_TRUE(absl::IsInvalidArgument(Connect("n1", open).ended.value_or(absl::OkStatus())));
  }
  Connect("n1", Clerk());
  Call("clerk:a", "add", "1");
  EXPECT_EQ(Call("clerk:a", "peek", "deletes_actor: true"), "APPLICATION DELIVERED");
  for (const char* effect : {"sends { timeout_ms: 1", "tells { timeout_ms: 1",
                             "sends { reply_method: 'note' timeout_ms: 18446744073709551615"}) {
    EXPECT_EQ(Call("clerk:a", "script", absl::StrCat(effect, " actor: 'clerk:a' method: 'add' json: '1' }")),
              "MALFORMED DELIVERED");
  }
  EXPECT_EQ(Call("clerk:a", "add", "0"), "1");
}

TEST_F(JobTurnsTest, ANodeAnnouncesTheFeaturesThatWorkersLookFor) {
  const FakeWorker& worker = Connect("n1", Clerk(1));
  EXPECT_TRUE(worker.opened && worker.accepts_requests && worker.accepts_job_options);
}

}  // namespace
}  // namespace troupe::sim
