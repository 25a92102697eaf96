// Workflow runs on whole nodes, one situation at a time. The rules of a run by itself are tested in durable/workflows.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/json_messages.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"
#include "tests/sim/actors/run_worker.h"

namespace troupe::sim {
namespace {

using RunView = actor::v1::Run;
using testing::HasSubstr;

class RunsTest : public OperationsFixture {
 protected:
  void TearDown() override {
    for (const auto& worker : run_workers_) worker->Kill();
    EXPECT_THAT(runs_.faults, testing::IsEmpty());
  }

  RunWorker& Host(const std::string& types = absl::StrCat(kOrder, kShop), uint32_t concurrency = 256) {
    RunWorker& worker = *run_workers_.emplace_back(std::make_shared<RunWorker>(cluster_, runs_));
    worker.Connect("n1", types, concurrency);
    cluster_.Eventually([&] { return worker.opened() || !worker.ended().ok(); });
    return worker;
  }
  void Stop(RunWorker& worker) {
    worker.Kill();
    cluster_.RunFor(absl::Seconds(2));
  }
  std::string StartRun(const std::string& run, const std::string& words) {
    return Call(run, "start", absl::StrCat(R"({"input":")", words, "\"}"));
  }
  absl::StatusOr<actor::v1::GetRunResponse> Get(const std::string& run, uint32_t wait_ms = 0) {
    actor::v1::GetRunRequest request;
    request.set_actor(run);
    request.set_wait_ms(wait_ms);
    request.set_attempts(true);
    return Inspect(&ActorInspector::GetRun, request);
  }
  // Waits for the run's end, and gives its status then.
  std::string Ending(const std::string& run) {
    RunView::Status status = RunView::RUNNING;
    for (int i = 0; i < 10 && status == RunView::RUNNING; ++i) status = Get(run, 10'000).value().run().status();
    return RunView::Status_Name(status);
  }
  uint64_t Commits(const std::string& type) {
    uint64_t commits = 0;
    for (const std::string& node : cluster_.ReadyNodes()) {
      for (const auto& [name, stats] : cluster_.node(node)->virtual_actors().stats().All()) {
        if (name == type) commits += stats->commits;
      }
    }
    return commits;
  }

  RunWorld runs_;
  std::vector<std::shared_ptr<RunWorker>> run_workers_;
};

TEST_F(RunsTest, AStepCostsOneCommitAndBytesThatDoNotGrowWithTheRun) {
  RunWorker& worker = Host();
  std::vector<size_t> bytes;
  for (const int steps : {3, 40, 400}) {
    const std::string run = absl::StrCat("order:", steps);
    const uint64_t commits = Commits("order");
    runs_.received_bytes = 0;
    ASSERT_EQ(StartRun(run, absl::StrCat(steps, "+ok")), "null");
    ASSERT_EQ(Ending(run), "COMPLETED");
    // The timer that ends all holds can fall into one, which then costs a commit.
    EXPECT_GE(Commits("order") - commits, steps + 1U);
    EXPECT_LE(Commits("order") - commits, steps + 1U + steps / 10);
    EXPECT_LT(Head(run).ByteSizeLong(), 5000U);
    EXPECT_EQ(Get(run)->run().entries_size(), steps);
    bytes.push_back(runs_.received_bytes);
  }
  EXPECT_LT(bytes[2], 12 * bytes[1]);
  EXPECT_EQ(Commits("shop"), 0U);
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(worker.instances(), 0U);
}

TEST_F(RunsTest, StartSignalAndCancelNeedNoWorker) {
  Stop(Host());
  EXPECT_EQ(Call("order:1", "cancel"), "false");
  EXPECT_EQ(StartRun("order:1", "wait wait"), "null");
  EXPECT_EQ(StartRun("order:1", "wait"), "APPLICATION DELIVERED");
  EXPECT_EQ(Call("order:1", "signal", R"({"name":"go","value":1})"), "true");
  EXPECT_EQ(Call("order:1", "replay"), "UNKNOWN_MESSAGE NOT_DELIVERED");
  EXPECT_EQ(StartRun("order:2", "1+ok"), "null");
  EXPECT_EQ(Call("order:2", "cancel"), "true");
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_EQ(Call("order:1", "signal", R"({"name":"go","value":2})"), "true");

  Host();
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
  EXPECT_EQ(Get("order:1")->run().result_json(), R"("=1")") << "the second signal was late";
  EXPECT_EQ(Ending("order:2"), "CANCELLED");
  EXPECT_THAT(runs_.attempts, testing::IsEmpty());
  EXPECT_EQ(Call("order:1", "signal", R"({"name":"go"})"), "false");
}

TEST_F(RunsTest, AStepWaitsForAWorkerThatHasItAndCanDecodeItsArgument) {
  Host(absl::StrCat(kOrder, R"(types { name: "shop" durable: true methods { name: "undo" } })"));
  StartRun("order:1", "1+ok undo");
  ASSERT_TRUE(AwaitBlocked("shop", 1));
  cluster_.ShiftWallClocks(2 * kMaxWaitForHandler);
  cluster_.RunFor(absl::Minutes(1));
  EXPECT_THAT(Get("order:1")->steps(0).error(), HasSubstr(R"(no worker has the step "ok")"));

  RunWorker& stale = Host(kShop);
  stale.decodes_arguments = false;
  cluster_.RunFor(absl::Minutes(1));
  EXPECT_THAT(Get("order:1")->steps(0).error(), HasSubstr("no worker can decode the argument"));
  actor::v1::ListRunsRequest list;
  list.set_type("order");
  EXPECT_THAT(Inspect(&ActorInspector::ListRuns, list)->runs(0).stuck_error(), HasSubstr("no worker can decode"));
  Host(kShop);
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
}

TEST_F(RunsTest, ABugInTheFunctionIsRetriedAndCannotBeSkipped) {
  Host();
  runs_.function_fails = true;
  EXPECT_EQ(StartRun("order:1", "1+ok"), "null");
  cluster_.RunFor(absl::Minutes(3));
  EXPECT_GT(Get("order:1")->function_attempt(), kMaxTurnAttempts);
  EXPECT_EQ(Skip("order:1"), "FAILED_PRECONDITION");
  runs_.function_fails = false;
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
}

TEST_F(RunsTest, AnInputThatNoWorkerDecodesFailsTheStartAndCanBeReplaced) {
  Host();
  EXPECT_EQ(Call("order:1", "start", R"({"input":5})"), "APPLICATION DELIVERED");
  EXPECT_EQ(Get("order:1")->run().error().code(), static_cast<int>(absl::StatusCode::kInvalidArgument));
  EXPECT_EQ(StartRun("order:1", "1+ok"), "null");
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
}

TEST_F(RunsTest, AWithdrawalStopsTheStepsThatHaveNotBegunAndTheRetries) {
  Host(kOrder);
  Host(kShop, /*concurrency=*/2);
  StartRun("order:1", "700*slow undo");
  StartRun("order:2", "1+broken");
  cluster_.Eventually([&] { return runs_.attempts.size() >= 4; });
  for (const char* run : {"order:1", "order:2"}) {
    EXPECT_EQ(Call(run, "cancel", R"({"withdraw":true})"), "true");
    EXPECT_EQ(Ending(run), "CANCELLED");
  }
  const RunView run = Get("order:1")->run();
  EXPECT_LT(runs_.attempts.size(), 30U);
  EXPECT_EQ(run.entries(700).name(), "shop.undo");
  EXPECT_EQ(run.entries(700).result_json(), R"("xx")");
  EXPECT_FALSE(run.entries(699).error().may_have_run());
}

TEST_F(RunsTest, ARetrySendsTheFailedStepAgainUnderItsIdAndARewindUnderAnother) {
  Host();
  StartRun("order:1", "1+ok 1+declined");
  StartRun("order:2", "1+ok 1+declined undo");
  ASSERT_EQ(Ending("order:1"), "FAILED");
  ASSERT_EQ(Ending("order:2"), "FAILED");
  EXPECT_EQ(Get("order:1")->run().entries(1).error().type(), "CardDeclined");
  runs_.repaired = {"order:1", "order:2"};
  EXPECT_EQ(Call("order:1", "retry"), "true");
  EXPECT_EQ(Call("order:2", "retry"), "APPLICATION NOT_DELIVERED");
  EXPECT_EQ(Call("order:2", "retry", R"({"from_entry":0})"), "true");
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
  EXPECT_EQ(Ending("order:2"), "COMPLETED");
  std::map<std::string, std::vector<std::string>> ids;
  for (const RunWorld::Attempt& each : runs_.attempts) ids[absl::StrCat(each.run, " ", each.entry)].push_back(each.id);
  EXPECT_THAT(ids["order:1 0"], testing::SizeIs(1));
  EXPECT_THAT(ids["order:1 1"], testing::ElementsAre(testing::_, ids["order:1 1"].at(0)));
  EXPECT_THAT(ids["order:2 0"], testing::ElementsAre(testing::_, testing::Ne(ids["order:2 0"].at(0))));
}

TEST_F(RunsTest, ARetryOfAParentRetriesItsFailedChild) {
  Host();
  StartRun("order:1", "child:1+ok,1+declined");
  ASSERT_EQ(Ending("order:1"), "FAILED");
  runs_.repaired = {Get("order:1")->run().entries(0).child()};
  EXPECT_EQ(Call("order:1", "retry"), "true");
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
  EXPECT_THAT(runs_.attempts, testing::SizeIs(3));
}

TEST_F(RunsTest, ADeletionWithdrawsStepsAndChildrenAndLeavesNoRow) {
  Host();
  StartRun("order:1", "4*big child:40*broken");
  ASSERT_TRUE(cluster_.Eventually([&] { return runs_.attempts.size() > 100; }));
  const std::string child = Get("order:1")->run().entries(4).child();
  EXPECT_EQ(Get(child)->run().parent(), "order:1");
  EXPECT_EQ(Delete("order:1").value(), true);
  EXPECT_EQ(Ending(child), "CANCELLED");
  const size_t attempts = runs_.attempts.size();
  EXPECT_TRUE(absl::IsNotFound(Get("order:1").status()));
  // The child expires after an hour, and the heads go with their receipts.
  cluster_.ShiftWallClocks(absl::Hours(2));
  for (int i = 0; i < 20 && CountRows("h{") > 0; ++i) cluster_.RunFor(absl::Seconds(15));
  EXPECT_EQ(CountRows("h{") + CountRows("e{"), 0U);
  EXPECT_EQ(runs_.attempts.size(), attempts);
}

TEST_F(RunsTest, ADeletionWithdrawsMoreStepsThanOneCommitHolds) {
  Stop(Host(kShop));
  Host(kOrder);
  StartRun("order:1", "400*ok");
  ASSERT_TRUE(cluster_.Eventually([&] { return Get("order:1")->run().entries_size() == 400; }));
  EXPECT_EQ(Delete("order:1").value(), true);
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_EQ(CountRows("q{"), 0U);
  Host(kShop);
  cluster_.RunFor(absl::Seconds(2));
  EXPECT_THAT(runs_.attempts, testing::IsEmpty());
}

TEST_F(RunsTest, ADirectAttemptMayTakeLongAndOutlastsAWithdrawal) {
  Host();
  StartRun("order:1", "1+stuck");
  cluster_.RunFor(absl::Seconds(50));
  EXPECT_EQ(Call("order:1", "cancel", R"({"withdraw":true})"), "true");
  EXPECT_EQ(Ending("order:1"), "COMPLETED") << "an attempt that is running may finish";
  EXPECT_EQ(runs_.attempts.size(), 1U);
}

TEST_F(RunsTest, AReplayThatHasCrashedItsWorkersComesAgainWhenItsDeadLetterIsDiscarded) {
  Stop(Host());
  StartRun("order:1", "1+ok");
  for (int crashes = 0; crashes < 10 && Head("order:1").dead_letters() == 0; ++crashes) {
    const int replays = runs_.replays;
    const auto worker = run_workers_.emplace_back(std::make_shared<RunWorker>(cluster_, runs_));
    worker->Connect("n1", kOrder);
    cluster_.simulator().RunUntil([&] { return runs_.replays > replays; }, absl::Seconds(10));
    Stop(*worker);
  }
  const uint64_t letter = cluster_.DeadLettersOf("order:1").value().at(0).sequence();
  Host();
  EXPECT_EQ(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::DISCARD, "order:1", letter), absl::OkStatus());
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
}

TEST_F(RunsTest, AnActorsMessageThatTheRunRefusesBecomesADeadLetter) {
  Host();
  Connect("n2");
  Call("tally:1", "script", R"(sends { actor: "order:1" method: "signal" json: '{"name":"go","value":null}' }
                               sends { actor: "order:1" method: "start" json: '{"input":"1+ok"}' })");
  ASSERT_TRUE(cluster_.Eventually([&] { return Get("order:1").ok(); }));
  EXPECT_EQ(Ending("order:1"), "COMPLETED");
  EXPECT_THAT(Get("order:1")->dead_letter_error(), HasSubstr("would take for a timeout"));
}

TEST_F(RunsTest, AStateThatIsNoRunSuspendsItsActorAndStaysAsItIs) {
  FakeWorker& old = Connect("n2", R"(types { name: "order" durable: true methods { name: "add" } })");
  ASSERT_EQ(Call("order:1", "add", "5"), "5");
  KillWorker(old);
  Host();
  EXPECT_EQ(StartRun("order:1", "1+ok"), "SUSPENDED NOT_DELIVERED");
  EXPECT_EQ(Head("order:1").state().protobuf(), "5");
  // The older declaration does not take the mark away.
  Connect("n2", R"(types { name: "order" durable: true methods { name: "add" } })");
  EXPECT_EQ(StartRun("order:2", "1+ok"), "null");
  EXPECT_EQ(Ending("order:2"), "COMPLETED");
}

}  // namespace
}  // namespace troupe::sim
