// What the kernel reports for the threads of an executor.
#include "actor/executor/affinity.h"

#include <functional>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "actor/actor.h"
#include "actor/executor/cpu_list.h"
#include "actor/executor/thread_executor.h"
#include "actor/testing/held_workers.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using internal::CpusOfThisThread;
using ::testing::ElementsAre;

struct Inspect {
  using Result = std::vector<int>;
  std::function<std::vector<int>()> look;
};
class Inspector : public Actor<Inspector> {
 public:
  std::vector<int> Handle(Inspect inspect, Context&) { return inspect.look(); }
};

std::vector<int> InTurn(ActorSystem& system, Dispatch dispatch,
                        const std::function<std::vector<int>()>& look = CpusOfThisThread) {
  return system.Spawn<Inspector>({.dispatch = dispatch}).Ask(Inspect{look}, absl::Minutes(1)).Wait().value();
}

std::vector<int> CpusOfBlockingThread(Executor& executor) {
  auto cpus = std::make_shared<std::promise<std::vector<int>>>();
  EXPECT_TRUE(executor.RunBlocking([cpus] { cpus->set_value(CpusOfThisThread()); }));
  return cpus->get_future().get();
}

std::vector<int> CpusOfTimerThread(Executor& executor) {
  auto cpus = std::make_shared<std::promise<std::vector<int>>>();
  executor.RunAt(executor.Now(), [cpus] { cpus->set_value(CpusOfThisThread()); });
  return cpus->get_future().get();
}

class AffinityTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (all_.size() < 2) GTEST_SKIP() << "needs two CPUs";
  }

  const std::vector<int> all_ = AllowedCpus();
  const std::string last_ = std::to_string(all_.back());
};

TEST_F(AffinityTest, OnlyTheSharedWorkersArePinned) {
  ThreadExecutor executor({.workers = 1, .dispatchers = {{.name = "reports"}}, .pin_workers = true});
  ActorSystem system(executor);
  EXPECT_THAT(InTurn(system, {}), ElementsAre(all_.front()));
  EXPECT_EQ(InTurn(system, Dispatch::Named("reports")), all_);
  EXPECT_EQ(CpusOfBlockingThread(executor), all_);
  EXPECT_EQ(CpusOfTimerThread(executor), all_);
  EXPECT_EQ(CpusOfThisThread(), all_);
}

TEST_F(AffinityTest, ThreadsThatAPinnedWorkerStartsDoNotInheritItsCpu) {
  ThreadExecutor executor({.pin_workers = true, .cpus = last_});
  ActorSystem system(executor);
  const auto of_new_thread = [] {
    const UnpinnedScope unpinned;
    return std::async(std::launch::async, CpusOfThisThread).get();
  };
  EXPECT_EQ(InTurn(system, {}, of_new_thread), all_);

  Address<Inspector> with_own_thread;
  std::unique_ptr<ThreadExecutor> nested;
  const auto start_threads = [&] {
    with_own_thread = system.Spawn<Inspector>({.dispatch = Dispatch::Pinned()});
    nested = ThreadExecutor::Create({}).value();
    return CpusOfThisThread();
  };
  EXPECT_THAT(InTurn(system, {}, start_threads), ElementsAre(all_.back()));
  EXPECT_EQ(with_own_thread.Ask(Inspect{CpusOfThisThread}, absl::Minutes(1)).Wait().value(), all_);
  EXPECT_EQ(CpusOfBlockingThread(*nested), all_);
  ActorSystem nested_system(*nested);
  EXPECT_EQ(InTurn(nested_system, {}), all_);
  EXPECT_EQ(InTurn(system, {}, AllowedCpus), all_);
}

TEST_F(AffinityTest, AllOtherThreadsKeepOffTheCpusOfADispatcher) {
  ThreadExecutor executor({.dispatchers = {{.name = "quotes", .cpus = last_}, {.name = "reports"}}});
  ActorSystem system(executor);
  const std::vector<int> rest(all_.begin(), all_.end() - 1);
  EXPECT_THAT(InTurn(system, Dispatch::Named("quotes")), ElementsAre(all_.back()));
  for (const Dispatch dispatch : {Dispatch(), Dispatch::Named("reports"), Dispatch::Pinned()}) {
    EXPECT_EQ(InTurn(system, dispatch), rest);
  }
  EXPECT_EQ(CpusOfBlockingThread(executor), rest);
  EXPECT_EQ(CpusOfTimerThread(executor), rest);
}

TEST_F(AffinityTest, ABusyWaitingDispatcherAnswersAndStopsWithTheExecutor) {
  ThreadExecutor executor({.dispatchers = {{.name = "quotes", .cpus = last_, .busy_wait = true}}});
  ActorSystem system(executor);
  for (int i = 0; i < 10; ++i) EXPECT_THAT(InTurn(system, Dispatch::Named("quotes")), ElementsAre(all_.back()));
  EXPECT_TRUE(system.Shutdown(absl::Minutes(1)).ok());
  executor.Stop();
}

TEST_F(AffinityTest, ACpuThatTheCallerMayNotUseIsRefused) {
  std::thread([this] {
    internal::RestrictThisThread({all_.front()});
    const absl::Status refused = ThreadExecutor::Create({.pin_workers = true, .cpus = last_}).status();
    EXPECT_THAT(std::string(refused.message()), ::testing::StartsWith("CPU " + last_ + " is not allowed"));
  }).join();
}

TEST_F(AffinityTest, AWorkerWhoseCpuHasGoneRunsUnpinned) {
  ThreadExecutor executor({}, {.workers = {{.cpus = {kMaxCpus - 1}}}});
  ActorSystem system(executor);
  EXPECT_EQ(InTurn(system, {}), all_);
}

TEST_F(AffinityTest, WorkersOfSeveralNumaNodesTakeWhatWaitsBehindAHandler) {
  const CpuTopology two_nodes = {{.cpu = all_.back(), .core = 0, .numa_node = 1}};
  ThreadExecutor executor({.workers = 4, .pin_workers = true, .topology = two_nodes});
  ActorSystem system(executor);
  EXPECT_TRUE(testing::TheLastWorkerTakesWhatWaits(system, 4, absl::Milliseconds(1), absl::Minutes(1)));
}

}  // namespace
}  // namespace troupe
