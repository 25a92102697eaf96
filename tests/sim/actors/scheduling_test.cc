// Where and when turns run: under a backlog, for nested asks, and through restarts.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/virtual_runtime.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/worker_fixture.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Minutes;
using absl::Seconds;
using absl::StrCat;

// Only the type "session" is not durable.
std::string Hosting(int concurrency, const std::vector<std::string>& types = {"job"}) {
  std::string open = StrCat("concurrency: ", concurrency);
  for (const std::string& type : types) {
    absl::StrAppend(&open, " types { name: '", type, "' durable: ", type == "session" ? "false" : "true", R"(
        turn_timeout_ms: 3600000 idle_timeout_ms: 600000 retry { max_duration_ms: 3600000 } methods { name: "add" }
        methods { name: "get" read_only: true } methods { name: "sleep" } methods { name: "reject" } })");
  }
  return open;
}

class SchedulingTest : public WorkerFixture {
 protected:
  void Queue(size_t jobs, int millis, const std::string& type = "job") {
    std::vector<Pending<actor::v1::Reply>> told(jobs);
    for (size_t i = 0; i < jobs; ++i) {
      cluster_.BeginTell("n1", MethodCall(StrCat(type, ":", i), "sleep", StrCat(millis)), Seconds(20),
                         ActorCluster::Into(told[i]));
      if (i % 500 == 499) cluster_.RunFor(Milliseconds(100));
    }
    for (const auto& reply : told) ASSERT_EQ(cluster_.Await(reply).status(), absl::OkStatus());
    cluster_.RunFor(Milliseconds(50));
  }

  Pending<actor::v1::Reply> BeginNested(const std::string& from, const std::string& to, int millis = 1) {
    actor::v1::Call call = MethodCall(to, "sleep", StrCat(millis));
    call.add_callers(from);
    return Begin(call);
  }

  Duration TimeOf(const Pending<actor::v1::Reply>& pending, const std::string& reply) {
    const Instant began = cluster_.Now();
    EXPECT_EQ(Await(pending), reply);
    return cluster_.Now() - began;
  }

  void HandOver(const std::string& node) {
    cluster_.node(node)->HandOver(Seconds(2)).Then([](const absl::Status&) {});
    cluster_.RunFor(Seconds(2));
  }
  void Restart(const std::string& node) {
    cluster_.Kill(node);
    cluster_.Start(node);
    cluster_.RunFor(Seconds(15));
  }
};

TEST_F(SchedulingTest, AddedWorkersTakeWaitingWorkOnAnyNode) {
  Connect("n1", Hosting(1));
  Queue(300, 1000);
  const FakeWorker& near = Connect("n1", Hosting(4));
  const FakeWorker& far = Connect("n3", Hosting(8));
  cluster_.RunFor(Seconds(20));
  EXPECT_GE(near.turns, 4 * 19);
  EXPECT_GE(far.turns, 8 * 19);
  EXPECT_EQ(near.most_at_once + far.most_at_once, 12U);
}

TEST_F(SchedulingTest, AnAskTakesOneOfTheNextFreePlacesOnAnyNode) {
  Connect("n1", Hosting(1, {"job", "long"}));
  Queue(1, 600'000, "long");
  Connect("n2", Hosting(4));
  Queue(200, 1000);
  for (int i = 0; i < 8; ++i) {
    EXPECT_LT(TimeOf(Begin(MethodCall(StrCat("job:idle", i), "get")), "0"), Seconds(1.2));
    EXPECT_LT(TimeOf(Begin(MethodCall(StrCat("job:", 199 - i), "get")), "1"), Seconds(3.2)) << "behind its own job";
  }
}

TEST_F(SchedulingTest, TypesTakeTurnsAndAsksDoNotStarveStoredMessages) {
  Connect("n2", Hosting(1, {"job", "mail"}));
  Queue(300, 100);
  for (int i = 0; i < 300; ++i) Begin(MethodCall(StrCat("job:asked", i), "sleep", "100"));
  Queue(5, 100, "mail");
  cluster_.RunFor(Seconds(6));
  EXPECT_EQ(CountRows("q{mail:"), 0U);
}

TEST_F(SchedulingTest, ALongBacklogIsNotLoadedAndDrainsCompletely) {
  constexpr int kJobs = 3000;
  Connect("n2", Hosting(1)).Kill();
  Queue(kJobs, 100);
  FakeWorker& worker = Connect("n2", Hosting(50));
  worker.delay = Seconds(40);
  for (const char* node : {"n1", "n3"}) Restart(node);
  const auto loaded = [&](const char* node) {
    const auto all = cluster_.node(node)->virtual_actors().stats().All();
    const auto job = std::ranges::find(all, "job", [](const auto& type) { return type.first; });
    return job == all.end() ? 0 : job->second->inbox_messages.load();
  };
  EXPECT_GT(loaded("n3"), 0);
  EXPECT_LE(loaded("n3"), 2 * 256 + 50) << "the windows of at most two shards";
  worker.delay = Milliseconds(1);
  EXPECT_TRUE(cluster_.Eventually([&] { return worker.turns >= kJobs && CountRows("q") == 0; }, Seconds(20)));
}

TEST_F(SchedulingTest, NestedAsksKeepToTheConcurrency) {
  Connect("n2", Hosting(20));
  const FakeWorker& models = Connect("n2", Hosting(2, {"model"}));
  Queue(20, 60'000);
  std::vector<Pending<actor::v1::Reply>> replies(20);
  for (size_t i = 0; i < replies.size(); ++i) replies[i] = BeginNested(StrCat("job:", i), StrCat("model:", i), 1000);
  for (const auto& reply : replies) EXPECT_EQ(Await(reply), "1");
  EXPECT_EQ(models.most_at_once, 2U);
}

TEST_F(SchedulingTest, AWaitingHandlerLendsItsPlaceToTheTellsBeforeItsAskAlsoInADrain) {
  FakeWorker& worker = Connect("n2", Hosting(1));
  Queue(1, 60'000);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(Tell(MethodCall("job:stats", "add", "1")), "accepted");
  worker.Drain();
  EXPECT_LT(TimeOf(BeginNested("job:0", "job:stats"), "101"), Milliseconds(200));
  EXPECT_EQ(worker.most_at_once, 2U);
}

TEST_F(SchedulingTest, AnAskThatTimesOutBehindOtherWorkMakesNoDeadLetter) {
  Connect("n2", Hosting(1, {"job", "long"}));
  const auto relay = [&](const std::string& actor, int millis) {
    test::probe::Relay message;
    message.set_actor("job:a");
    message.set_method("sleep");
    message.set_json(StrCat(millis));
    message.set_idempotency_key(actor);
    ASSERT_EQ(Tell(CallTo(actor, message)), "accepted");
  };
  Queue(1, 100'000, "long");
  for (int i = 0; i < 30; ++i) relay(StrCat("probe:", i), 1000);
  EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }, Minutes(15)));
  for (int i = 0; i < 30; ++i) EXPECT_EQ(Head(StrCat("probe:", i)).dead_letters(), 0U);
  EXPECT_EQ(Call("job:a", "get"), "30");
}

TEST_F(SchedulingTest, TwoFullWorkersAnswerEachOthersAsks) {
  Connect("n2", Hosting(1));
  Connect("n3", Hosting(1, {"model"}));
  for (const char* type : {"job", "model"}) Queue(1, 60'000, type);
  const auto first = BeginNested("job:0", "model:a");
  cluster_.RunFor(Seconds(1));
  EXPECT_FALSE(first->has_value());
  const Duration second = TimeOf(BeginNested("model:0", "job:a"), "1");
  EXPECT_LT(second + TimeOf(first, "1"), Milliseconds(200));
}

TEST_F(SchedulingTest, AnInstanceIsPassivatedWhenItsActorMoves) {
  const FakeWorker& first = Connect("n2", Hosting(1, {"job", "long"}));
  EXPECT_EQ(Call("job:a", "add", "1"), "1");
  const uint64_t stale = *first.instances.begin();
  Queue(1, 5000, "long");
  FakeWorker& second = Connect("n3", Hosting(1));
  EXPECT_EQ(Call("job:a", "add", "1"), "2");
  second.Kill();
  EXPECT_EQ(Call("job:a", "get"), "2");
  EXPECT_FALSE(first.instances.contains(stale));
}

TEST_F(SchedulingTest, ActiveActorsKeepTheirInstancesForTheirIdleTimeoutWhenWorkersJoin) {
  const std::string open = Hosting(4, {"job", "session"});
  const FakeWorker& first = Connect("n2", open);
  const auto call_all = [&] {
    for (int i = 0; i < 20; ++i) EXPECT_EQ(Call(StrCat(i % 2 == 0 ? "job:" : "session:", i), "get"), "0");
  };
  call_all();
  for (const char* node : {"n1", "n2", "n3"}) Connect(node, open);
  cluster_.RunFor(Minutes(5));
  call_all();
  EXPECT_EQ(std::pair(first.turns, first.passivated), std::pair(40, 0));
}

TEST_F(SchedulingTest, RestartsOfNodesMakeNoSuspectsOfAWorkersJobs) {
  FakeWorker* worker = &Connect("n1", Hosting(8));
  Queue(30, 1'800'000);
  for (int i = 0; i < 6; ++i) {
    const std::string node = StrCat("n", 1 + i % 3);
    HandOver(node);
    worker->Kill();
    Restart(node);
    worker = &Connect(StrCat("n", 1 + (i + 1) % 3), Hosting(8));
    cluster_.RunFor(Seconds(1));
    EXPECT_EQ(worker->running(), 8U) << i;
  }
  for (int i = 0; i < 30; ++i) EXPECT_EQ(Head(StrCat("job:", i)).last_suspect(), 0U);
}

TEST_F(SchedulingTest, TheWaitingBatchesOfALostOwnerDoNotRun) {
  const std::string owner = cluster_.OwnerOf("job:0");
  const FakeWorker& worker = Connect(OtherNodeThan(owner), Hosting(1, {"job", "long"}));
  Tell(MethodCall(FindActor("long", [&](const auto& each) { return cluster_.OwnerOf(each) != owner; }), "sleep",
                  "4000"));
  Queue(40, 10);
  cluster_.Kill(owner);
  cluster_.RunFor(Seconds(6));
  EXPECT_EQ(worker.turns, 1 + 40);
}

TEST_F(SchedulingTest, OnlyTheJobsThatRanOnACrashedWorkerAreSuspects) {
  FakeWorker& worker = Connect("n1", Hosting(3));
  Queue(30, 60'000);
  worker.Kill();
  cluster_.RunFor(Seconds(1));
  int suspects = 0;
  for (int i = 0; i < 30; ++i) suspects += Head(StrCat("job:", i)).last_suspect() != 0 ? 1 : 0;
  EXPECT_EQ(suspects, 3);
}

TEST_F(SchedulingTest, SuspectsAreNarrowedDownInGroups) {
  FakeWorker* worker = &Connect("n1", Hosting(32));
  Queue(32, 10'000);
  for (const size_t running : {32U, 8U}) {
    worker->Kill();
    worker = &Connect("n1", Hosting(32));
    cluster_.RunFor(Seconds(3));
    EXPECT_EQ(worker->running(), running);
  }
  ASSERT_TRUE(cluster_.Eventually([&] { return worker->turns == 32; }, Minutes(1)));
  cluster_.RunFor(Seconds(3));
  worker->Kill();
  worker = &Connect("n1", Hosting(32));
  EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }, Minutes(2)));
  EXPECT_EQ(worker->most_at_once, 1U);
  EXPECT_EQ(CountRows("x"), 0U);
}

TEST_F(SchedulingTest, ASuspectThatHasToWaitAgainHasNoStartCounted) {
  Connect("n2", Hosting(1, {"job", "long"}));
  Queue(1, 20'000, "long");
  FakeWorker& crashing = Connect("n2", Hosting(1));
  Queue(1, 1000);
  crashing.Kill();
  cluster_.RunFor(Seconds(1));
  FakeWorker& refusing = Connect("n2", Hosting(1));
  refusing.decodes_arguments = false;
  cluster_.RunFor(Seconds(3));
  ASSERT_EQ(refusing.invocations, 1);
  ASSERT_NE(Head("job:0").last_suspect(), 0U);
  EXPECT_EQ(Head("job:0").inbox().starts(), 0U) << "the next owner would take it for a crash";
  EXPECT_EQ(Call("job:0", "get"), "1");
}

TEST_F(SchedulingTest, ABatchThatANestedAskHasOvertakenKeepsItsPlace) {
  const FakeWorker& worker = Connect("n2", Hosting(2));
  Queue(1, 60'000);
  durable::pb::TurnBatch batch;
  batch.set_actor("job:overtaken");
  batch.set_durable(true);
  batch.set_shard(cluster_.ShardOf(batch.actor()));
  batch.set_term(UINT64_MAX);  // so that no leader counts as a later owner
  batch.set_crashes(1);
  batch.mutable_load();
  const auto run = [&] {
    durable::HostDirectory::Target target;
    return cluster_.Await(cluster_.node("n2")->virtual_actors().hosts().Run(durable::pb::TurnBatch(batch), target))
        .value();
  };
  *batch.mutable_place() = run().place();
  BeginNested("job:0", "job:nested", 30'000);
  ASSERT_TRUE(cluster_.Eventually([&] { return worker.running() == 2; }));
  *batch.add_turns()->mutable_call() = MethodCall("", "add", "1");
  EXPECT_EQ(run().results_size(), 1);
}

TEST_F(SchedulingTest, PlannedStopsAndChangesOfLeaderAreNoCrashesOfHandlersInTheNode) {
  world_.options.turn_timeout = Minutes(30);
  RestartAll();
  for (int i = 0; i < 12; ++i) ASSERT_EQ(Tell(CallTo(StrCat("probe:", i), test::probe::Hold())), "accepted");
  for (int i = 0; i < 9; ++i) {
    HandOver(StrCat("n", 1 + i % 3));
    Restart(StrCat("n", 1 + i % 3));
  }
  EXPECT_EQ(std::ranges::count_if(world_.held, [](const auto& turn) { return !turn.stop.stop_requested(); }), 12);
  for (int i = 0; i < 12; ++i) EXPECT_LE(Head(StrCat("probe:", i)).inbox().starts(), 1U);
  world_.held.clear();
}

TEST_F(SchedulingTest, AnArgumentGoesToAWorkerThatCanDecodeItOrSoonBecomesADeadLetter) {
  for (const char* node : {"n1", "n2", "n3"}) Connect(node, Hosting(8)).decodes_arguments = false;
  FakeWorker& newer = Connect("n3", Hosting(1));
  Queue(20, 1);
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(newer.turns, 20);
  newer.decodes_arguments = false;
  EXPECT_EQ(Call("job:0", "add", "1"), "APPLICATION DELIVERED");
  EXPECT_TRUE(absl::IsInvalidArgument(last_error_) && LastErrorSays("unknown field")) << last_error_;
  EXPECT_EQ(newer.passivated, 0);
  Queue(1, 1);
  cluster_.RunFor(Seconds(10));
  EXPECT_EQ(Head("job:0").dead_letters(), 1U);
}

TEST_F(SchedulingTest, AnIdempotencyKeyDoesNotKeepTheRefusalOfAnArgument) {
  FakeWorker& worker = Connect("n2", Hosting(1));
  const actor::v1::Call call = WithKey(MethodCall("job:a", "add", "1"), "k");
  worker.decodes_arguments = false;
  EXPECT_EQ(Await(Begin(call)), "APPLICATION DELIVERED");
  worker.decodes_arguments = true;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Await(Begin(call)), "1");
}

TEST_F(SchedulingTest, ATurnThatCanNeverCommitHasFiveAttempts) {
  world_.options.retry.max_duration = Minutes(60);
  RestartAll();
  ASSERT_EQ(Tell(ActCall("probe:a", "append: 'large' state_padding: 1000000")), "accepted");
  EXPECT_TRUE(cluster_.Eventually([&] { return Head("probe:a").dead_letters() == 1; }));
  EXPECT_EQ(Runs("large"), 5U);
}

TEST_F(SchedulingTest, AHandlerEndsTheRetriesAndAReplayKeepsTheShortId) {
  Connect("n2", Hosting(1));
  ASSERT_EQ(Tell(MethodCall("job:a", "reject", "0")), "accepted");
  for (const std::string& actor : std::vector<std::string>{"probe:a", "probe:東京", "probe:" + std::string(240, 'x')}) {
    world_.message_ids.clear();
    world_.broken = true;
    Tell(ActCall(actor, "append: 'a' fragile: true no_retry: true"));
    cluster_.RunFor(Seconds(1));
    world_.broken = false;
    const uint64_t number = cluster_.DeadLettersOf(actor).value().at(0).sequence();
    ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, actor, number).ok());
    EXPECT_EQ(Act(actor, "append: 'b'"), "a,b");
    ASSERT_EQ(world_.message_ids.size(), 3U);
    EXPECT_EQ(world_.message_ids[0], world_.message_ids[1]);
    for (const std::string& id : world_.message_ids) {
      EXPECT_TRUE(id.size() <= 100 && std::ranges::all_of(id, [](char c) { return c > ' ' && c <= '~'; })) << id;
    }
  }
  EXPECT_EQ(Head("job:a").dead_letters(), 1U);
}

// Backlogs of large messages, on nodes that have little memory for actors.
class BacklogMemoryTest : public SchedulingTest {
 protected:
  static constexpr int64_t kBudget = 4 << 20;
  static constexpr int64_t kMessageBytes = 100'000;

  void SetUp() override {
    cluster_.budget.active_actor_bytes = kBudget;
    SchedulingTest::SetUp();
  }

  static std::string HostingBulk(int concurrency) {
    return StrCat("concurrency: ", concurrency,
                  " types { name: 'bulk' durable: true turn_timeout_ms: 3600000 methods { name: 'note' } "
                  "methods { name: 'sleep' } }");
  }
  void QueueLarge(int actors, int messages) {
    const std::string text = '"' + std::string(kMessageBytes, 'x') + '"';
    for (int i = 0; i < actors * messages; ++i) {
      ASSERT_EQ(Tell(MethodCall(StrCat("bulk:", i % actors), "note", text)), "accepted");
      Measure();
    }
  }
  void Measure() {
    for (const std::string& node : cluster_.ReadyNodes()) {
      for (const auto& [type, stats] : cluster_.node(node)->virtual_actors().stats().All()) {
        if (type == "bulk") peak_bytes_ = std::max(peak_bytes_, stats->inbox_messages * kMessageBytes);
      }
    }
  }
  void ExpectDrained(const FakeWorker& worker, int actors, int messages) {
    const auto done = [&] {
      Measure();
      return worker.turns >= actors * messages;
    };
    ASSERT_TRUE(cluster_.simulator().RunUntil(done, Minutes(5)));
    ASSERT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }));
    for (int i = 0; i < actors; ++i) EXPECT_EQ(Head(StrCat("bulk:", i)).state().protobuf(), StrCat(messages));
  }

  int64_t peak_bytes_ = 0;  // of the messages that one node has had in memory
};

TEST_F(BacklogMemoryTest, ABacklogThatGrowsBehindASlowWorkerStaysOnDisk) {
  FakeWorker& worker = Connect("n2", HostingBulk(4));
  worker.delay = Seconds(20);
  QueueLarge(80, 4);
  worker.delay = Milliseconds(100);
  ExpectDrained(worker, 80, 4);
  EXPECT_LE(peak_bytes_, 3 * kBudget / 2);
}

TEST_F(BacklogMemoryTest, ABacklogIsLoadedInPartsAfterARestartAndKeepsAllPlacesBusy) {
  Connect("n2", HostingBulk(4)).Kill();
  QueueLarge(40, 10);
  RestartAll();
  FakeWorker& worker = Connect("n2", HostingBulk(4));
  worker.delay = Milliseconds(100);
  ExpectDrained(worker, 40, 10);
  EXPECT_LE(peak_bytes_, 3 * kBudget / 2);
  EXPECT_EQ(worker.most_at_once, 4U);
}

TEST_F(BacklogMemoryTest, TheLargeInboxesOfRelease07AreLoadedOneAtATime) {
  Connect("n2", HostingBulk(4)).Kill();
  QueueLarge(24, 16);
  for (int i = 0; i < 24; ++i) {
    EditRow(durable::ActorKeys(StrCat("bulk:", i)).Head(), [](std::string& row) {
      durable::pb::ActorHead head;
      ASSERT_TRUE(head.ParseFromString(row));
      head.clear_overflow();
      row = head.SerializeAsString();
    });
  }
  RestartAll();
  FakeWorker& worker = Connect("n2", HostingBulk(4));
  worker.delay = Milliseconds(100);
  ExpectDrained(worker, 24, 16);
  EXPECT_LE(peak_bytes_, 5 * kBudget / 2);
}

TEST_F(BacklogMemoryTest, ATypeThatHoldsItsMemoryStopsNeitherOtherTypesNorAsksBetweenItsActors) {
  const FakeWorker& stuck = Connect("n2", HostingBulk(1));
  Queue(1, 3'000'000, "bulk");
  QueueLarge(80, 2);
  const FakeWorker& other = Connect("n3", Hosting(100));
  Queue(300, 1000);
  EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q{job:") == 0; }));
  EXPECT_EQ(other.most_at_once, 100U);
  ASSERT_EQ(stuck.turns, 1);
  EXPECT_EQ(Await(BeginNested("bulk:0", "bulk:79")), "3") << "after the two messages that wait in the backlog";
}

}  // namespace
}  // namespace troupe::sim
