// Worker pools on three simulated nodes, with scripted workers.
#include "cluster/workers/worker_pools.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/tracing/trace_context.h"
#include "cluster/workers/pool_limits.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/call_status.h"
#include "tests/sim/cluster/cluster_nodes.h"

namespace troupe::sim {
namespace {

using absl::StatusCode;
using messaging::v1::ListWorkerPoolsResponse;
using messaging::v1::PoolTask;
using messaging::v1::SubmitRequest;
using messaging::v1::SubmitResponse;
using messaging::v1::TaskResult;
using messaging::v1::WorkRequest;
using messaging::v1::WorkResponse;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

struct TaskInbox final : ClientSink {
  void Send(std::string_view bytes) override {
    WorkResponse response;
    ASSERT_TRUE(response.ParseFromString(std::string(bytes)));
    if (!reading) unread += bytes.size();
    if (response.opened()) return;
    batches.push_back(response.tasks_size());
    held.insert(held.end(), response.tasks().begin(), response.tasks().end());
    most_held = std::max(most_held, held.size());
  }
  size_t unread_bytes() const override { return unread; }
  void WhenRead(std::function<void()> then) override { on_read = std::move(then); }
  void Finish(const absl::Status& status) override { end = status; }

  std::deque<PoolTask> held;
  std::vector<int> batches;
  size_t most_held = 0;
  bool reading = true;
  size_t unread = 0;
  std::function<void()> on_read;
  std::optional<absl::Status> end;
};

struct ScriptedWorker {
  std::deque<PoolTask>& held() const { return inbox->held; }
  // Answers the oldest task.
  void Answer(TaskResult result) {
    result.set_token(held().front().token());
    held().pop_front();
    ++answered;
    WorkRequest request;
    *request.add_results() = std::move(result);
    session->Receive(std::move(request));
  }
  void EchoAll() {
    while (!held().empty()) {
      TaskResult result;
      result.set_data(held().front().data());
      Answer(std::move(result));
    }
  }

  std::shared_ptr<TaskInbox> inbox = std::make_shared<TaskInbox>();
  std::unique_ptr<ClientSession<WorkRequest>> session;
  int answered = 0;
};

struct SubmitCall {
  StatusCode code() const { return outcome.value_or(absl::InternalError("no outcome")).status().code(); }

  SubmitRequest request;
  std::optional<absl::StatusOr<SubmitResponse>> outcome;
  std::shared_ptr<void> handle;
};

SubmitRequest NumberedTasks(int count, size_t padding = 0, const std::string& pool = "jobs") {
  SubmitRequest request;
  request.set_pool(pool);
  for (int i = 0; i < count; ++i) request.add_tasks()->set_data(absl::StrCat(i, std::string(padding, '.')));
  return request;
}

void ExpectEchoed(const SubmitCall& call) {
  ASSERT_EQ(call.code(), StatusCode::kOk);
  const SubmitResponse& response = **call.outcome;
  ASSERT_EQ(response.results_size(), call.request.tasks_size());
  for (int i = 0; i < response.results_size(); ++i) {
    EXPECT_TRUE(response.results(i).data() == call.request.tasks(i).data()) << i << response.results(i).error();
  }
}

class WorkerPoolsTest : public ::testing::Test {
 protected:
  WorkerPoolsTest() {
    nodes_.BeforeStart([](const std::string&, ClusterNode& node) { WorkerPools::Expose(node.cluster); });
    nodes_.AfterStart([this](const std::string& name, ClusterNode& node) {
      pools_[name] = std::make_unique<WorkerPools>(node.cluster, ++runs_ << 32);
    });
    nodes_.Found("n1");
    nodes_.Start("n2");
    nodes_.Start("n3");
    EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
    nodes_.RunFor(absl::Seconds(3));
  }

  ScriptedWorker& Connect(const std::string& node, uint32_t size, uint32_t batch_size = 0) {
    ScriptedWorker& worker = workers_.emplace_back();
    worker.session = pools_.at(node)->Work(worker.inbox);
    WorkRequest request;
    request.mutable_open()->set_pool("jobs");
    request.mutable_open()->set_client("crasher");
    request.mutable_open()->set_size(size);
    request.mutable_open()->set_batch_size(batch_size);
    worker.session->Receive(std::move(request));
    return worker;
  }
  SubmitCall& Submit(const std::string& node, SubmitRequest request, Duration timeout = absl::Minutes(5)) {
    SubmitCall& call = calls_.emplace_back();
    call.request = request;
    call.handle = pools_.at(node)->Submit(std::move(request), timeout, [&call](absl::StatusOr<SubmitResponse> outcome) {
      call.outcome = std::move(outcome);
    });
    return call;
  }
  void Kill(const std::string& node) {
    pools_.erase(node);
    nodes_.Kill(node);
  }
  void Settle() { nodes_.RunFor(absl::Seconds(1)); }
  // Every 50 ms, the workers echo what they hold.
  void EchoUntilDone(const SubmitCall& call, const std::vector<ScriptedWorker*>& workers) {
    for (int round = 0; round < 2000 && !call.outcome.has_value(); ++round) {
      for (ScriptedWorker* worker : workers) worker->EchoAll();
      nodes_.RunFor(absl::Milliseconds(50));
    }
    ExpectEchoed(call);
  }
  // Runs a worker on each of these nodes until the call has ended. In each round a worker finishes its tasks, unless it
  // holds poison: then it crashes, and is restarted. Returns the number of rounds.
  int RunWithPoison(const SubmitCall& call, const std::set<std::string>& poison, const std::vector<std::string>& nodes,
                    uint32_t size) {
    const auto is_poison = [&](const PoolTask& task) { return poison.contains(task.data()); };
    std::vector<ScriptedWorker*> running(nodes.size());
    int rounds = 0;
    for (; rounds < 200 && !call.outcome.has_value(); ++rounds) {
      for (size_t i = 0; i < nodes.size(); ++i) {
        if (running[i] != nullptr && std::ranges::none_of(running[i]->held(), is_poison)) {
          running[i]->EchoAll();
          continue;
        }
        if (running[i] != nullptr) running[i]->session.reset();
        running[i] = &Connect(nodes[i], size);
      }
      Settle();
    }
    workers_.clear();
    EXPECT_EQ(call.code(), StatusCode::kOk);
    for (int i = 0; call.code() == StatusCode::kOk && i < call.request.tasks_size(); ++i) {
      const TaskResult& result = (*call.outcome)->results(i);
      if (is_poison(call.request.tasks(i))) {
        EXPECT_EQ(result.code(), static_cast<int>(StatusCode::kAborted)) << i;
        EXPECT_THAT(result.error(), HasSubstr("the last was the worker \"crasher\" on node n"));
      } else {
        EXPECT_EQ(result.data(), call.request.tasks(i).data()) << result.error();
      }
    }
    return rounds;
  }
  // Returns the second worker that gets the queued tasks. Its loss makes them suspects.
  ScriptedWorker& LoseOneWorker() {
    ScriptedWorker& first = Connect("n3", 8);
    Settle();
    first.session.reset();
    ScriptedWorker& second = Connect("n3", 8);
    Settle();
    return second;
  }
  ListWorkerPoolsResponse List(const std::string& node) {
    auto [future, reply] = MakeFuture<ListWorkerPoolsResponse>();
    pools_.at(node)->List(absl::Seconds(2), std::move(reply));
    return nodes_.Outcome(std::move(future)).value();
  }
  WorkerPoolStats Stats(const std::string& node) { return pools_.at(node)->stats(); }

  ClusterNodes nodes_{1};
  uint64_t runs_ = 0;
  std::deque<SubmitCall> calls_;
  std::deque<ScriptedWorker> workers_;
  std::map<std::string, std::unique_ptr<WorkerPools>> pools_;
};

TEST_F(WorkerPoolsTest, CreditsAndBatchSizeLimitWhatAWorkerGets) {
  SubmitCall& call = Submit("n1", NumberedTasks(20));
  Settle();
  ScriptedWorker& worker = Connect("n2", /*size=*/5, /*batch_size=*/2);
  nodes_.RunFor(4 * workers::kLoanTtl);
  EXPECT_THAT(worker.inbox->batches, ElementsAre(2, 2, 1));
  EXPECT_EQ(Stats("n1").queued, 15U);

  // A result for no task returns no credit.
  WorkRequest stray;
  stray.add_results()->set_token(999);
  worker.session->Receive(stray);
  Settle();
  EchoUntilDone(call, {&worker});
  EXPECT_EQ(worker.inbox->most_held, 5U);
  EXPECT_EQ(worker.answered, 20);
}

TEST_F(WorkerPoolsTest, WorkersOnAllNodesShareTheTasks) {
  const std::vector<ScriptedWorker*> all = {&Connect("n1", 2), &Connect("n2", 2), &Connect("n2", 2), &Connect("n3", 2)};
  EchoUntilDone(Submit("n1", NumberedTasks(400)), all);
  for (const ScriptedWorker* worker : all) EXPECT_NEAR(worker->answered, 100, 10);
}

TEST_F(WorkerPoolsTest, ALongLocalQueueDoesNotStarveAnotherNode) {
  ScriptedWorker& worker = Connect("n1", 1);
  Submit("n1", NumberedTasks(500));
  Settle();
  EchoUntilDone(Submit("n2", NumberedTasks(5)), {&worker});
  EXPECT_LE(worker.answered, 12);
}

TEST_F(WorkerPoolsTest, ALostWorkersTaskGoesToAnotherBeforeNewerOnes) {
  ScriptedWorker& first = Connect("n2", 1);
  SubmitCall& call = Submit("n1", NumberedTasks(3));
  Settle();
  ASSERT_THAT(first.held(), SizeIs(1));
  first.session.reset();
  ScriptedWorker& second = Connect("n3", 1);
  Settle();
  ASSERT_THAT(second.held(), SizeIs(1));
  EXPECT_NE(second.held()[0].id(), "");
  EXPECT_EQ(second.held()[0].id(), first.held()[0].id());
  EXPECT_EQ(second.held()[0].attempt(), 2U);
  EchoUntilDone(call, {&second});
  EXPECT_EQ(Stats("n3").redelivered, 1U);
}

TEST_F(WorkerPoolsTest, ATaskIsAbortedAfterFiveLostWorkers) {
  SubmitCall& call = Submit("n1", NumberedTasks(1));
  for (uint32_t attempt = 1; attempt <= 5; ++attempt) {
    ScriptedWorker& worker = Connect("n2", 1);
    Settle();
    ASSERT_THAT(worker.held(), SizeIs(1));
    EXPECT_EQ(worker.held()[0].attempt(), attempt);
    worker.session.reset();
  }
  Settle();
  ASSERT_EQ(call.code(), StatusCode::kOk);
  EXPECT_EQ((*call.outcome)->results(0).code(), static_cast<int>(StatusCode::kAborted));
}

TEST_F(WorkerPoolsTest, OnlyTheTasksThatCrashWorkersFail) {
  RunWithPoison(Submit("n1", NumberedTasks(5)), {"2"}, {"n1"}, /*size=*/8);
  RunWithPoison(Submit("n1", NumberedTasks(40)), {"0", "1", "17", "39"}, {"n2"}, /*size=*/8);
  RunWithPoison(Submit("n1", NumberedTasks(60)), {"3", "4", "30"}, {"n1", "n2", "n2"}, /*size=*/16);
  // Running each of these alone would take 1,000 rounds.
  EXPECT_LE(RunWithPoison(Submit("n1", NumberedTasks(1000)), {"500"}, {"n2"}, /*size=*/1000), 50);
}

TEST_F(WorkerPoolsTest, ASuspectWaitsForOneWorkerToBeFreeWhileTheOthersGoOn) {
  SubmitCall& suspect = Submit("n1", NumberedTasks(1, /*padding=*/1));
  ScriptedWorker& doomed = LoseOneWorker();
  WorkRequest drain;
  drain.set_drain(true);
  doomed.session->Receive(drain);
  ScriptedWorker &first = Connect("n2", 4), &second = Connect("n2", 4);
  Submit("n1", NumberedTasks(100));
  Settle();
  doomed.session.reset();
  first.Answer(TaskResult());
  Settle();
  first.Answer(TaskResult());
  second.Answer(TaskResult());
  Settle();
  EXPECT_THAT(first.held(), SizeIs(2));
  EXPECT_THAT(second.held(), SizeIs(4));
  first.EchoAll();
  Settle();
  ASSERT_THAT(first.held(), SizeIs(1));
  EXPECT_EQ(first.held()[0].attempt(), 3U);
  first.EchoAll();
  Settle();
  ExpectEchoed(suspect);
  EXPECT_THAT(first.held(), SizeIs(4));
}

TEST_F(WorkerPoolsTest, AStuckTaskDoesNotHoldUpASuspectOrItsWorkerForLong) {
  Submit("n1", NumberedTasks(2));
  ScriptedWorker& stuck = Connect("n2", 2);
  Settle();
  SubmitCall& suspect = Submit("n1", NumberedTasks(1, /*padding=*/1));
  LoseOneWorker().session.reset();
  stuck.Answer(TaskResult());
  nodes_.RunFor(workers::kIsolationTimeout / 2);
  EXPECT_THAT(stuck.held(), SizeIs(1));
  nodes_.RunFor(workers::kIsolationTimeout);
  EXPECT_THAT(stuck.held(), SizeIs(2));
  EchoUntilDone(suspect, {&stuck});
}

TEST_F(WorkerPoolsTest, TasksOnADeadNodeGoToAnother) {
  ScriptedWorker& doomed = Connect("n2", 3);
  SubmitCall& call = Submit("n1", NumberedTasks(3));
  Settle();
  ASSERT_THAT(doomed.held(), SizeIs(3));
  Kill("n2");
  ScriptedWorker& survivor = Connect("n3", 3);
  nodes_.RunFor(workers::kLoanTtl + absl::Seconds(1));
  ASSERT_THAT(survivor.held(), SizeIs(3));
  EXPECT_EQ(survivor.held()[0].attempt(), 2U);
  EchoUntilDone(call, {&survivor});
  EXPECT_THAT(List("n1").unreachable_nodes(), ElementsAre("n2"));
}

TEST_F(WorkerPoolsTest, ARestartedNodeIgnoresResultsForItsEarlierRun) {
  ScriptedWorker& worker = Connect("n1", 1);
  SubmitCall& before = Submit("n2", NumberedTasks(1, /*padding=*/1));
  Settle();
  ASSERT_THAT(worker.held(), SizeIs(1));
  Kill("n2");
  EXPECT_EQ(before.code(), StatusCode::kUnavailable);
  nodes_.Start("n2");
  EchoUntilDone(Submit("n2", NumberedTasks(1)), {&worker});
  EXPECT_EQ(worker.answered, 2);
}

TEST_F(WorkerPoolsTest, AResultFromBehindAPartitionLosesToTheRetry) {
  ScriptedWorker& late = Connect("n2", 1);
  SubmitCall& call = Submit("n1", NumberedTasks(1));
  Settle();
  ASSERT_THAT(late.held(), SizeIs(1));
  nodes_.Isolate("n2");
  ScriptedWorker& other = Connect("n3", 1);
  ASSERT_TRUE(nodes_.Await([&] { return !other.held().empty(); }));
  nodes_.Heal();
  ASSERT_TRUE(nodes_.AwaitAlive({"n1", "n2", "n3"}));
  late.Answer(TaskResult());
  Settle();
  EchoUntilDone(call, {&other});
}

TEST_F(WorkerPoolsTest, BrokenConnectionsNeitherLoseNorRepeatTasks) {
  ScriptedWorker& worker = Connect("n2", 4);
  SubmitCall& call = Submit("n1", NumberedTasks(300));
  // Each break comes a little later in an exchange, so that both requests and responses are lost.
  for (int step = 0; step < 40; ++step) {
    worker.EchoAll();
    nodes_.RunFor(absl::Microseconds(100) * step);
    nodes_.BreakConnections("n1", "n2");
    nodes_.RunFor(absl::Seconds(2));
  }
  EchoUntilDone(call, {&worker});
  EXPECT_EQ(worker.answered, 300);
  EXPECT_EQ(worker.inbox->most_held, 4U);
  EXPECT_EQ(Stats("n2").redelivered, 0U);
}

TEST_F(WorkerPoolsTest, AFullQueueRejectsASubmitUntilThereIsSpace) {
  for (int i = 0; i < 10; ++i) EXPECT_FALSE(Submit("n1", NumberedTasks(1000)).outcome.has_value());
  const SubmitCall& rejected = Submit("n1", NumberedTasks(1));
  ASSERT_EQ(rejected.code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(CallErrorOf(rejected.outcome->status())->delivery(), actor::v1::CallError::NOT_DELIVERED);
  EXPECT_EQ(Stats("n1").rejected, 1U);
  EXPECT_FALSE(Submit("n1", NumberedTasks(1, 0, "other")).outcome.has_value());
  calls_.front().handle.reset();
  EXPECT_FALSE(Submit("n1", NumberedTasks(1000)).outcome.has_value());
}

TEST_F(WorkerPoolsTest, ANodeLimitsItsQueuesAndTheirBytes) {
  for (size_t i = 0; i < workers::kMaxQueuedPools; ++i) Submit("n1", NumberedTasks(1, 0, absl::StrCat("p", i)));
  EXPECT_EQ(Stats("n1").rejected, 0U);
  EXPECT_EQ(Submit("n1", NumberedTasks(1)).code(), StatusCode::kResourceExhausted);
  for (int i = 0; i < 64; ++i) Submit("n2", NumberedTasks(1, workers::kMaxTaskBytes - 1)).request.Clear();
  EXPECT_EQ(Stats("n2").rejected, 1U);
}

TEST_F(WorkerPoolsTest, ACancelledOrExpiredSubmitDropsItsQueuedTasks) {
  ScriptedWorker& worker = Connect("n2", 1);
  SubmitCall& cancelled = Submit("n1", NumberedTasks(5));
  SubmitCall& expired = Submit("n1", NumberedTasks(5), absl::Milliseconds(800));
  Settle();
  ASSERT_THAT(worker.held(), SizeIs(1));
  cancelled.handle.reset();
  EXPECT_EQ(cancelled.code(), StatusCode::kCancelled);
  ASSERT_EQ(expired.code(), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(CallErrorOf(expired.outcome->status())->delivery(), actor::v1::CallError::MAYBE_DELIVERED);
  EXPECT_EQ(Stats("n1").queued, 0U);
  EchoUntilDone(Submit("n1", NumberedTasks(1, /*padding=*/1)), {&worker});
  EXPECT_EQ(worker.answered, 2);
}

TEST_F(WorkerPoolsTest, ADrainingWorkerFinishesWhatItHolds) {
  ScriptedWorker& leaving = Connect("n2", 2);
  SubmitCall& call = Submit("n1", NumberedTasks(5));
  Settle();
  WorkRequest drain;
  drain.set_drain(true);
  leaving.session->Receive(drain);
  EXPECT_FALSE(leaving.inbox->end.has_value());
  leaving.EchoAll();
  EXPECT_EQ(leaving.inbox->end, absl::OkStatus());
  ScriptedWorker& staying = Connect("n3", 2);
  EchoUntilDone(call, {&staying});
  EXPECT_EQ(staying.answered, 3);
}

TEST_F(WorkerPoolsTest, AWorkerThatDoesNotReadGetsNoFurtherTasks) {
  ScriptedWorker& worker = Connect("n2", 100);
  worker.inbox->reading = false;
  for (int i = 0; i < 8; ++i) Submit("n1", NumberedTasks(1, workers::kMaxTaskBytes - 1));
  nodes_.RunFor(absl::Seconds(3));
  ASSERT_THAT(worker.held(), SizeIs(2));
  worker.inbox->reading = true;
  worker.inbox->unread = 0;
  std::exchange(worker.inbox->on_read, nullptr)();
  nodes_.RunFor(absl::Seconds(3));
  ASSERT_THAT(worker.held(), SizeIs(8));
  // Together, these results exceed a frame.
  for (const SubmitCall& call : calls_) EchoUntilDone(call, {&worker});
  EXPECT_EQ(worker.answered, 8);
}

TEST_F(WorkerPoolsTest, ErrorsAndOversizeResultsFailOnlyTheirTask) {
  ScriptedWorker& worker = Connect("n2", 7);
  SubmitCall& call = Submit("n1", NumberedTasks(7));
  Settle();
  ASSERT_THAT(worker.held(), SizeIs(7));
  TaskResult result;
  result.set_error(std::string(5000, 'e'));
  for (const int code : {5, 99}) {
    result.set_code(code);
    worker.Answer(result);
  }
  result.Clear();
  for (const size_t bytes : {(1 << 20) + 1, 1 << 20, 1 << 20, 1 << 20, 1}) {
    result.set_data(std::string(bytes, 'x'));
    worker.Answer(result);
  }
  Settle();
  ASSERT_EQ(call.code(), StatusCode::kOk);
  std::vector<StatusCode> codes;
  for (const TaskResult& each : (*call.outcome)->results()) codes.push_back(static_cast<StatusCode>(each.code()));
  EXPECT_THAT(codes, ElementsAre(StatusCode::kNotFound, StatusCode::kUnknown, StatusCode::kOutOfRange, StatusCode::kOk,
                                 StatusCode::kOk, StatusCode::kOutOfRange, StatusCode::kOk));
  EXPECT_EQ((*call.outcome)->results(0).error(), std::string(1000, 'e') + "...");
}

TEST_F(WorkerPoolsTest, InvalidRequestsAreRejected) {
  EXPECT_EQ(Submit("n1", NumberedTasks(0)).code(), StatusCode::kOk);
  EXPECT_EQ(Submit("n1", NumberedTasks(1, 0, "jobs.*")).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Submit("n1", NumberedTasks(1001)).code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Submit("n1", NumberedTasks(1, 1 << 20)).code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Submit("n1", NumberedTasks(3, 800 << 10)).code(), StatusCode::kOutOfRange);
  EXPECT_EQ(Connect("n1", 4097).inbox->end.value().code(), StatusCode::kOutOfRange);

  const auto unopened = std::make_shared<TaskInbox>();
  pools_.at("n1")->Work(unopened)->Receive(WorkRequest());
  EXPECT_EQ(unopened->end.value().code(), StatusCode::kInvalidArgument);
  ScriptedWorker& twice = Connect("n1", 1);
  WorkRequest again;
  again.mutable_open()->set_pool("jobs");
  twice.session->Receive(again);
  EXPECT_EQ(twice.inbox->end.value().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Stats("n1").workers, 0U);
}

TEST_F(WorkerPoolsTest, AListingSumsAllNodesAndOmitsAPoolThatIsGone) {
  ScriptedWorker& small = Connect("n2", 0);
  Connect("n3", 2);
  SubmitCall& call = Submit("n1", NumberedTasks(10));
  Settle();
  small.EchoAll();
  Settle();
  const ListWorkerPoolsResponse listing = List("n3");
  ASSERT_THAT(listing.pools(), SizeIs(1));
  EXPECT_EQ(listing.pools(0).ShortDebugString(), "pool: \"jobs\" workers: 2 size: 3 running: 3 queued: 6 completed: 1");
  call.handle.reset();
  workers_.clear();
  EXPECT_THAT(List("n3").pools(), IsEmpty());
}

TEST_F(WorkerPoolsTest, AWorkerGetsTheTraceContextOfTheTaskOrElseOfItsRequest) {
  const ScriptedWorker& worker = Connect("n2", 3);
  const std::string own = TraceContext::NewTrace().Traceparent();
  const std::string inherited = TraceContext::NewTrace().Traceparent();
  SubmitRequest request = NumberedTasks(3);
  request.mutable_tasks(0)->set_traceparent(own);
  request.mutable_tasks(1)->set_traceparent(std::string(4 << 20, '0'));
  {
    const TraceScope scope(inherited);
    Submit("n1", std::move(request));
  }
  Settle();
  std::vector<std::string> received;
  for (const PoolTask& task : worker.held()) received.push_back(task.traceparent());
  EXPECT_THAT(received, ElementsAre(own, inherited, inherited));
}

}  // namespace
}  // namespace troupe::sim
