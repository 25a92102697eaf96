// Workers that are slow, crash, are absent, or run in two versions.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/virtual_runtime.h"
#include "tests/sim/actors/worker_fixture.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Minutes;
using absl::Seconds;
using absl::StrCat;
using Replies = std::vector<Pending<actor::v1::Reply>>;

constexpr char kNewMethod[] = "methods { name: 'new' }";

std::string Job(const std::string& options = "", int concurrency = 64, bool durable = true) {
  return StrCat("client: 'w1' concurrency: ", concurrency, " types { name: 'job' durable: ", durable ? "true" : "false",
                R"( methods { name: "add" } methods { name: "get" read_only: true } methods { name: "script" }
                    methods { name: "sleep" } methods { name: "crash" } )",
                options, "}");
}

std::string JobNumber(int number) { return StrCat("job:", number); }

class WorkerFaultsTest : public WorkerFixture {
 protected:
  std::string Count(const std::string& actor) { return Head(actor).state().protobuf(); }
  bool AllCount(int actors, const std::string& count) {
    for (int i = 0; i < actors; ++i) {
      if (Count(JobNumber(i)) != count) return false;
    }
    return true;
  }
  // Adds 100, as if a handler of `from` had asked.
  Pending<actor::v1::Reply> BeginNested(const std::string& from, const std::string& to) {
    actor::v1::Call call = MethodCall(to, "add", "100");
    call.add_callers(from);
    return Begin(call);
  }
  uint64_t Commits() {
    uint64_t commits = 0;
    for (const std::string& node : cluster_.ReadyNodes()) {
      for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All()) commits += stats->commits;
    }
    return commits;
  }
  // Starts a worker whenever the last has died, until the condition holds. Gives the number of crashes.
  int Supervise(const std::string& open, const std::function<bool()>& done) {
    int crashes = 0;
    const auto restart = [&] {
      if (!workers_.back()->alive()) {
        ++crashes;
        cluster_.RunFor(Milliseconds(500));
        Connect("n2", open);
      }
      return done();
    };
    EXPECT_TRUE(cluster_.Eventually(restart, Minutes(5)));
    return crashes;
  }
};

TEST_F(WorkerFaultsTest, FortyAsksOfASecondAllSucceedAndRunOnce) {
  const FakeWorker& worker = Connect("n2", Job());
  const Instant began = cluster_.Now();
  Replies replies(40);
  const std::string actor = "job:a";
  for (auto& reply : replies) reply = Begin(MethodCall(actor, "sleep", "1000"));
  cluster_.RunFor(Seconds(10));
  EXPECT_GE(std::ranges::count_if(replies, [](const auto& reply) { return reply->has_value(); }), 9);
  for (const auto& reply : replies) EXPECT_TRUE(cluster_.Await(reply).ok());
  EXPECT_LT(cluster_.Now() - began, Seconds(42));
  EXPECT_EQ(Count(actor), "40");
  EXPECT_EQ(worker.turns, 40);
}

TEST_F(WorkerFaultsTest, AFinishedTurnIsAnsweredWhileALaterOneOfItsBatchRuns) {
  const FakeWorker& worker = Connect("n2", Job());
  const std::string owner = cluster_.OwnerOf("job:a");
  const auto first = Begin(MethodCall("job:a", "sleep", "100"), owner);
  cluster_.RunFor(Milliseconds(50));
  const auto quick = Begin(MethodCall("job:a", "add", "10"), owner);
  const auto slow = Begin(MethodCall("job:a", "sleep", "25000"), owner);
  const Instant began = cluster_.Now();
  EXPECT_EQ(Await(first) + " " + Await(quick), "1 11");
  EXPECT_LT(cluster_.Now() - began, Milliseconds(500));
  EXPECT_EQ(Await(slow), "12");
  EXPECT_EQ(worker.invocations, 2);
}

TEST_F(WorkerFaultsTest, TimeInTheQueueDoesNotCountAndTheConcurrencyHolds) {
  constexpr int kActors = 40;
  const FakeWorker& worker = Connect("n2", Job("", 2));
  for (int i = 0; i < kActors; ++i) ASSERT_EQ(Tell(MethodCall(JobNumber(i), "sleep", "4000")), "accepted");
  cluster_.RunFor(Seconds(81));
  EXPECT_TRUE(AllCount(kActors, "1"));
  EXPECT_EQ(worker.turns, kActors);
  EXPECT_EQ(worker.most_at_once, 2U);
}

TEST_F(WorkerFaultsTest, ATurnDoesNotWaitForABusyWorkerWhileAnotherIsFree) {
  Connect("n2", Job("", 1));
  Connect("n2", Job("", 1));
  Connect("n3", Job("", 64));
  const Instant began = cluster_.Now();
  Replies replies(60);
  for (int i = 0; Pending<actor::v1::Reply> & reply : replies)
    reply = Begin(MethodCall(JobNumber(i++), "sleep", "1000"));
  for (const auto& reply : replies) EXPECT_EQ(Await(reply), "1");
  EXPECT_LT(cluster_.Now() - began, Seconds(2.5));
}

TEST_F(WorkerFaultsTest, ABacklogOfOneTypeDelaysNoReminderOfAnother) {
  std::vector<std::string> actors;
  for (int i = 0; actors.size() < 2500; ++i) {
    if (cluster_.ShardOf(JobNumber(i)) == cluster_.ShardOf("probe:a")) actors.push_back(JobNumber(i));
  }
  Connect("n2", Job()).Kill();
  Replies told(actors.size());
  for (size_t i = 0; i < actors.size(); ++i) {
    cluster_.BeginTell("n1", MethodCall(actors[i], "add", "1"), Seconds(20), ActorCluster::Into(told[i]));
    // Each loads its actor, and a shard queues only kMaxWaitingReads.
    if (i % 500 == 499) cluster_.RunFor(Milliseconds(100));
  }
  for (const auto& reply : told) ASSERT_EQ(cluster_.Await(reply).status(), absl::OkStatus());
  FakeWorker& worker = Connect("n2", Job("", 1));
  worker.delay = Seconds(20);
  Act("probe:a", "reminders { name: 'r' after_ms: 5000 act { append: 'tick' } }");
  cluster_.RunFor(Seconds(10));
  EXPECT_EQ(Stored("probe:a"), "tick");
  worker.delay = Milliseconds(1);
  EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }, Minutes(1)));
  EXPECT_EQ(worker.turns, 2500);
}

TEST_F(WorkerFaultsTest, TellsThatWaitForADrainingWorkerGoToAnother) {
  FakeWorker& leaving = Connect("n2", Job("", 1, /*durable=*/false));
  leaving.delay = Seconds(3);
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Tell(MethodCall(JobNumber(i), "get")), "accepted");
  const FakeWorker& staying = Connect("n3", Job("", 1, /*durable=*/false));
  leaving.Drain();
  cluster_.RunFor(Seconds(4));
  EXPECT_EQ(std::pair(leaving.turns, staying.turns), std::pair(1, 4));
}

TEST_F(WorkerFaultsTest, AnAskWhoseCallerHasLeftIsTakenOutOfTheQueue) {
  const FakeWorker& worker = Connect("n2", Job("", 1));
  const auto slow = Begin(MethodCall("job:a", "sleep", "20000"));
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Ask(MethodCall("job:b", "add", "1")), "TIMEOUT MAYBE_DELIVERED");
  EXPECT_EQ(Await(slow), "1");
  EXPECT_EQ(Call("job:b", "get"), "0");
  EXPECT_EQ(worker.turns, 2);
}

TEST_F(WorkerFaultsTest, ALateTurnFailsAndHoldsItsPlaceUntilItsHandlerReturns) {
  const FakeWorker& worker = Connect("n2", Job("turn_timeout_ms: 2000", 1));
  const Instant began = cluster_.Now();
  EXPECT_EQ(Call("job:a", "sleep", "10000"), "APPLICATION DELIVERED");
  EXPECT_TRUE(absl::IsDeadlineExceeded(last_error_)) << last_error_;
  EXPECT_LT(cluster_.Now() - began, Seconds(3));
  EXPECT_EQ(Call("job:a", "add", "5"), "5");
  EXPECT_EQ(worker.cancelled, 1);
  EXPECT_EQ(worker.most_at_once, 1U);
}

TEST_F(WorkerFaultsTest, AHungJobCostsOnePlaceAndAWorkerWithoutAnyIsReported) {
  const FakeWorker& worker = Connect("n2", Job("turn_timeout_ms: 1000", 2));
  const durable::WorkerTable& table = cluster_.node("n2")->virtual_actors().hosts().workers();
  for (size_t hung = 1; hung <= 2; ++hung) {
    ASSERT_EQ(Tell(MethodCall("job:a", "sleep", "100000")), "accepted");
    cluster_.RunFor(Seconds(40));
    EXPECT_EQ(Head("job:a").dead_letters(), hung);
    EXPECT_EQ(worker.running(), hung);
    EXPECT_EQ(table.Stalled().size(), hung - 1);
  }
  EXPECT_TRUE(cluster_.Eventually([&] { return table.Stalled().empty(); }));
  EXPECT_EQ(Call("job:a", "add", "1"), "1");
}

TEST_F(WorkerFaultsTest, AHungJobIsTriedOnceOnEachWorker) {
  std::vector<const FakeWorker*> workers;
  for (const char* node : {"n1", "n2", "n2"}) workers.push_back(&Connect(node, Job("turn_timeout_ms: 1000", 2)));
  ASSERT_EQ(Tell(MethodCall("job:a", "sleep", "9000000")), "accepted");
  EXPECT_TRUE(cluster_.Eventually([&] { return Head("job:a").dead_letters() == 1; }));
  for (const FakeWorker* worker : workers) EXPECT_EQ(worker->running(), 1U);
}

TEST_F(WorkerFaultsTest, AHungSuspectThatHoldsTheOnlyPlaceBecomesADeadLetter) {
  FakeWorker& crashing = Connect("n2", Job("turn_timeout_ms: 5000", 1));
  ASSERT_EQ(Tell(MethodCall("job:a", "sleep", "9000000")), "accepted");
  ASSERT_TRUE(cluster_.Eventually([&] { return crashing.running() == 1; }));
  crashing.Kill();
  const FakeWorker& worker = Connect("n2", Job("turn_timeout_ms: 1000", 1));
  EXPECT_TRUE(cluster_.Eventually([&] { return Head("job:a").dead_letters() == 1; }));
  EXPECT_EQ(worker.invocations, 1);
}

TEST_F(WorkerFaultsTest, AWorkerWhoseHandlersAreAllStuckIsPassedOver) {
  Connect("n2", Job("turn_timeout_ms: 1000", 1));
  EXPECT_EQ(Call("job:stuck", "sleep", "9000000"), "APPLICATION DELIVERED");
  cluster_.RunFor(Seconds(2));
  Connect("n2", Job());
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Call(JobNumber(i), "add", "1"), "1");
}

TEST_F(WorkerFaultsTest, NestedAsksPassTheQueueAndACycleFailsAtOnce) {
  Connect("n2", Job("", 1));
  const auto outer = Begin(MethodCall("job:a", "sleep", "20000"));
  cluster_.RunFor(Seconds(1));
  actor::v1::Call nested = MethodCall("job:b", "add", "2");
  nested.add_callers("job:a");
  EXPECT_EQ(Await(Begin(nested)), "2");
  nested.add_callers("job:b");
  nested.set_actor("job:a");
  EXPECT_EQ(Await(Begin(nested)), "CALL_CYCLE NOT_DELIVERED");
  EXPECT_TRUE(LastErrorSays("job:a -> job:b -> job:a")) << last_error_;
  EXPECT_FALSE(outer->has_value());
}

TEST_F(WorkerFaultsTest, AnAskThatFailsInACycleHasNoEffectAlthoughItsWorkerHasIt) {
  Connect("n2", Job());
  Begin(MethodCall("job:a", "sleep", "1000"));
  Begin(MethodCall("job:b", "sleep", "9000"));
  cluster_.RunFor(Milliseconds(500));
  // These two share the next batch.
  const auto blocking = Begin(MethodCall("job:a", "sleep", "5000"));
  const auto first = BeginNested("job:b", "job:a");
  cluster_.RunFor(Seconds(2));
  const auto second = BeginNested("job:a", "job:b");
  EXPECT_EQ(Await(first), "CALL_CYCLE MAYBE_DELIVERED");
  EXPECT_FALSE(blocking->has_value());
  EXPECT_EQ(Await(second), "101");
  EXPECT_EQ(Call("job:a", "get"), "2");
}

TEST_F(WorkerFaultsTest, AnAskThatIsAnsweredButNotYetReportedIsInNoCycle) {
  Connect("n2", Job());
  for (int offset = 0; offset < 500; offset += 20) {
    const std::string a = JobNumber(offset), b = JobNumber(offset + 1);
    Begin(MethodCall(b, "sleep", "300"));
    Begin(MethodCall(a, "sleep", StrCat(1400 + offset)));
    cluster_.RunFor(Milliseconds(100));
    // These three share a batch. The last asks back as soon as it begins.
    Begin(MethodCall(b, "sleep", StrCat(1000 + offset)));
    const auto answered = BeginNested(a, b);
    Begin(MethodCall(b, "sleep", "1000"));
    cluster_.RunFor(Milliseconds(1220 + offset));
    EXPECT_EQ(Await(BeginNested(b, a)), "101") << offset;
    EXPECT_EQ(Await(answered), "102") << offset;
  }
}

TEST_F(WorkerFaultsTest, ResultsThatAreLongOnTheirWayMakeNoCycle) {
  const std::string b = "job:b", owner = cluster_.OwnerOf(b), host = OtherNodeThan(owner);
  const std::string a = FindActor("job", [&](const auto& each) { return cluster_.OwnerOf(each) == owner; });
  const auto nested = [&](const std::string& from, const std::string& to) {
    actor::v1::Call call = MethodCall(to, "add", "100");
    call.add_callers(from);
    return Begin(call, owner);
  };
  const FakeWorker& worker = Connect(host, Job());
  Begin(MethodCall(b, "sleep", "1000"), owner);
  Begin(MethodCall(a, "sleep", "4000"), owner);
  cluster_.RunFor(Milliseconds(100));
  // These two share a batch, and the second asks back.
  const auto answered = nested(a, b);
  Begin(MethodCall(b, "sleep", "2000"), owner);
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return worker.invocations == 3; }, Seconds(5)));
  cluster_.SetDistance(host, Milliseconds(1400));
  cluster_.RunFor(Milliseconds(70));
  const auto back = nested(b, a);
  cluster_.RunFor(Milliseconds(300));
  cluster_.SetDistance(host, absl::ZeroDuration());
  EXPECT_EQ(Await(back), "101");
  EXPECT_EQ(Await(answered), "101");
}

TEST_F(WorkerFaultsTest, EveryCycleThroughTurnsWithSeveralAsksIsBroken) {
  Connect("n2", Job());
  for (const char* actor : {"job:a", "job:b", "job:c"}) Begin(MethodCall(actor, "sleep", "20000"));
  cluster_.RunFor(Seconds(1));
  const Replies to_a = {BeginNested("job:b", "job:a"), BeginNested("job:c", "job:a")};
  const auto to_c = BeginNested("job:b", "job:c");
  cluster_.RunFor(Seconds(1));
  const auto closing = BeginNested("job:a", "job:b");
  cluster_.RunFor(Seconds(1));
  for (const auto& reply : to_a) EXPECT_EQ(Await(reply), "CALL_CYCLE NOT_DELIVERED");
  EXPECT_FALSE(to_c->has_value() || closing->has_value());
}

TEST_F(WorkerFaultsTest, OnlyTheMessagesThatCrashTheWorkerBecomeDeadLetters) {
  constexpr int kHarmless = 8;
  const std::vector<std::string> poisoned = {"job:x", "job:y", "job:z"};
  Connect("n2", Job());
  for (int i = 0; i < kHarmless; ++i) Tell(MethodCall(JobNumber(i), "sleep", "3000"));
  size_t told = 0;
  Instant next = cluster_.Now();
  Supervise(Job(), [&] {
    if (told < poisoned.size() && cluster_.Now() >= next) {
      EXPECT_EQ(Tell(MethodCall(poisoned[told++], "crash", "300")), "accepted");
      next = cluster_.Now() + Seconds(3);
    }
    return std::ranges::all_of(poisoned, [&](const auto& actor) { return Head(actor).dead_letters() == 1; });
  });
  EXPECT_TRUE(cluster_.Eventually([&] { return AllCount(kHarmless, "1"); }));
  const std::string error = cluster_.DeadLettersOf("job:x").value().at(0).error();
  EXPECT_TRUE(absl::StrContains(error, R"(the worker "w1" that hosts job:x has disconnected)")) << error;
}

TEST_F(WorkerFaultsTest, AnAskThatCrashesTheWorkerStopsAfterFiveStarts) {
  Connect("n2", Job());
  const auto poison = Begin(MethodCall("job:a", "crash", "300"));
  const auto behind = Begin(MethodCall("job:a", "add", "1"));
  const auto beside = Begin(MethodCall("job:b", "sleep", "3000"));
  EXPECT_EQ(Supervise(Job(), [&] { return poison->has_value(); }), kMaxTurnAttempts);
  EXPECT_EQ(Await(poison), "APPLICATION DELIVERED");
  EXPECT_TRUE(absl::IsAborted(last_error_) && LastErrorSays("started 5 times")) << last_error_;
  EXPECT_EQ(Await(behind) + Await(beside), "11");
}

TEST_F(WorkerFaultsTest, ActorsWithoutAWorkerCommitNothingAndResumeWithOne) {
  constexpr int kActors = 60;
  FakeWorker& first = Connect("n2", Job());
  for (int i = 0; i < kActors; ++i) {
    Call(StrCat("job:r", i), "script", "reminders { name: 'r' method: 'add' json: '1' every_ms: 20000 }");
  }
  first.Kill();
  cluster_.RunFor(Seconds(1));
  for (int i = 0; i < kActors; ++i) ASSERT_EQ(Tell(MethodCall(JobNumber(i), "add", "1")), "accepted");
  Act("probe:a", "state_padding: 1");  // without a state, its head would expire meanwhile
  // This one makes an inbox overflow.
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(Act("probe:a", Repeated("sends { actor: 'job:full' method: 'add' json: '1' }", kMaxTurnRows)), "")
        << last_error_;
    cluster_.RunFor(Seconds(1));
  }
  cluster_.RunFor(Seconds(5));
  ASSERT_GT(Head("job:full").overflow().messages(), 0U);
  const uint64_t commits = Commits();
  cluster_.RunFor(Minutes(3));
  EXPECT_EQ(Commits(), commits);
  Connect("n3", Job());
  cluster_.RunFor(Seconds(2));
  EXPECT_TRUE(AllCount(kActors, "1"));
  for (int i = 0; i < kActors; ++i) EXPECT_EQ(Count(StrCat("job:r", i)), "1") << i;
}

TEST_F(WorkerFaultsTest, ATurnGoesToAWorkerThatHasItsMethodAndCanReadTheState) {
  constexpr int kActors = 20;
  for (const char* node : {"n1", "n2", "n3"}) Connect(node, Job());
  Connect("n3", Job(StrCat(kNewMethod, " schema_version: 2")));
  Connect("n3", Job("schema_version: 2")).reads_state = false;
  for (int i = 0; i < kActors; ++i) {
    const std::string actor = JobNumber(i);
    EXPECT_EQ(Call(actor, "new", "1"), "1");
    EXPECT_EQ(Tell(MethodCall(actor, "new", "10")), "accepted");
    EXPECT_EQ(Call(actor, "add", "100"), "111");
    EXPECT_EQ(Call(actor, "neww"), "UNKNOWN_MESSAGE NOT_DELIVERED");
  }
  EXPECT_EQ(Tell(MethodCall("job:a", "neww")), "UNKNOWN_MESSAGE NOT_DELIVERED");
}

TEST_F(WorkerFaultsTest, AnActorThatIsNotDurableStaysWithTheWorkerThatHasItsNewMethod) {
  const FakeWorker& old = Connect("n2", Job("", 64, /*durable=*/false));
  FakeWorker& newer = Connect("n2", Job(kNewMethod, 64, /*durable=*/false));
  for (int i = 0; i < 10; ++i) Call(JobNumber(i), "new", "1");
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Call(JobNumber(i), "get"), "0");
  EXPECT_EQ(std::pair(old.turns, newer.turns), std::pair(0, 20));
  newer.Kill();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Call(JobNumber(i), "get"), "0");
}

TEST_F(WorkerFaultsTest, AQueuedMessageWaitsForAWorkerWithItsMethodButNotForEver) {
  Connect("n2", Job());
  Call("job:s", "script",
       "state_json: '1' sends { actor: 'job:a' method: 'new' json: '7' } sends { actor: 'job:b' method: 'typo' }");
  cluster_.RunFor(Seconds(2));
  // After this, each attempt would have to be counted by a commit.
  RestartAll();
  Connect("n2", Job());
  cluster_.RunFor(Seconds(20));
  EXPECT_EQ(Call("job:a", "add", "1"), "1");
  const uint64_t commits = Commits();
  cluster_.RunFor(Minutes(3));
  EXPECT_EQ(Commits(), commits);
  Connect("n2", Job(kNewMethod));
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Count("job:a"), "8");
  EXPECT_EQ(Head("job:b").dead_letters(), 0U);
  cluster_.ShiftWallClocks(kMaxWaitForHandler);
  cluster_.RunFor(Seconds(31));
  EXPECT_EQ(Head("job:b").dead_letters(), 1U);
}

TEST_F(WorkerFaultsTest, BadJsonAndAReminderForAnUnknownMethodAreRefusedAtOnce) {
  FakeWorker& worker = Connect("n2", Job());
  EXPECT_EQ(Call("job:a", "script", "reminders { name: 'r' method: 'ad' at_ms: 1 }"), "MALFORMED DELIVERED");
  EXPECT_TRUE(LastErrorSays(R"(job has no method "ad")")) << last_error_;
  for (int round = 0; round < 2; ++round) {
    for (const std::string& json : {std::string("{'n': 1"), std::string("1 2"), std::string("1\0", 2)}) {
      EXPECT_EQ(Tell(MethodCall("job:a", "add", json)), "MALFORMED NOT_DELIVERED") << json;
    }
    worker.Kill();
    cluster_.RunFor(Seconds(2));
  }
}

TEST_F(WorkerFaultsTest, ADeclarationWithBadOptionsIsRefused) {
  for (const auto& [open, complaint] :
       {std::pair(Job("turn_timeout_ms: 3600001"), "turn timeout"),
        std::pair(Job("retry { backoff_multiplier: 0.5 }"), "backoff multiplier"),
        std::pair(Job("retry { backoff_multiplier: nan }"), "backoff multiplier"),
        std::pair(Job("retry { max_backoff_ms: 3600001 }"), "maximum backoff"), std::pair(Job("", 0), "concurrency"),
        std::pair(Job("", 16385), "concurrency")}) {
    const absl::Status ended = Connect("n2", open).ended.value_or(absl::OkStatus());
    EXPECT_TRUE(absl::IsInvalidArgument(ended) && absl::StrContains(ended.message(), complaint)) << ended;
  }
}

TEST_F(WorkerFaultsTest, EachMessageCountsOnceWhileSlowWorkersAndNodesComeAndGo) {
  constexpr int kActors = 8;
  constexpr int kRounds = 30;
  Random random(48);
  const auto any_node = [&] { return StrCat("n", 2 + random.Below(2)); };
  const auto connect = [&] { return &Connect(any_node(), Job(random.PerMille(500) ? kNewMethod : "", 3)); };
  Connect("n1", Job(kNewMethod, 2));
  std::vector<FakeWorker*> passing = {connect(), connect()};
  Replies replies;
  via_ = "n1";
  for (int round = 0; round < kRounds; ++round) {
    for (int i = 0; i < kActors; ++i) {
      const actor::v1::Call call = random.PerMille(500) ? MethodCall(JobNumber(i), "new", "1")
                                                        : MethodCall(JobNumber(i), "sleep", StrCat(random.Below(900)));
      if (random.PerMille(500)) {
        replies.push_back(Begin(call));
      } else {
        ASSERT_EQ(Tell(call), "accepted");
      }
    }
    cluster_.RunFor(Milliseconds(random.Below(1500)));
    FakeWorker*& leaving = passing[random.Below(passing.size())];
    if (round % 10 == 9) {
      const std::string node = any_node();
      for (size_t i = 1; i < workers_.size(); ++i) workers_[i]->Kill();
      cluster_.Kill(node);
      cluster_.Start(node);
      cluster_.RunFor(Seconds(10));
    } else if (leaving->alive()) {
      random.PerMille(500) ? leaving->Drain() : leaving->Kill();
    }
    leaving = connect();
  }
  for (const auto& reply : replies) EXPECT_TRUE(cluster_.Await(reply).ok()) << Await(reply);
  EXPECT_TRUE(cluster_.Eventually([&] { return AllCount(kActors, StrCat(kRounds)); }));
  EXPECT_EQ(CountRows("x"), 0U);
}

}  // namespace
}  // namespace troupe::sim
