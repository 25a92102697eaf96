// The stop token of work on other threads.
#include <functional>
#include <future>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "actor/actor.h"
#include "actor/executor/thread_executor.h"
#include "actor/testing/test_actors.h"
#include "gtest/gtest.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

using testing::Crash;
using testing::Notebook;
using testing::TestSystem;

// Runs work that lasts until it is told to end.
struct BeginWork {};
class LongWorker : public Actor<LongWorker> {
 public:
  LongWorker(std::promise<void>* begun, std::promise<void>* ended) : begun_(begun), ended_(ended) {}
  void Handle(BeginWork, Context& context) {
    context.RunBlocking(
        [begun = begun_, ended = ended_](std::stop_token token) {
          begun->set_value();
          YieldUntil("the stop is requested", [&] { return token.stop_requested(); });
          ended->set_value();
          return absl::OkStatus();
        },
        [](absl::Status) { FAIL() << "the incarnation is gone"; });
  }
  std::string Handle(Crash, Context&) { throw std::runtime_error("fell"); }

 private:
  std::promise<void>* begun_;
  std::promise<void>* ended_;
};

TEST(StopTokenTest, LongWorkSeesThatItsIncarnationEndsByAStopARestartOrAShutdown) {
  const std::function<void(ActorSystem&, Address<LongWorker>)> kEnds[] = {
      [](ActorSystem&, Address<LongWorker> worker) { worker.Stop(); },
      [](ActorSystem&, Address<LongWorker> worker) { worker.Tell(Crash{}); },
      [](ActorSystem& system, Address<LongWorker>) { system.BeginShutdown(); }};
  for (const auto& end : kEnds) {
    ThreadExecutor executor({.workers = 1, .blocking_threads = 1});
    ActorSystem system(executor);
    std::promise<void> begun;
    std::promise<void> ended;
    Address<LongWorker> worker = system.Spawn<LongWorker>(&begun, &ended);
    worker.Tell(BeginWork{});
    begun.get_future().wait();
    end(system, worker);
    ended.get_future().wait();
    EXPECT_TRUE(system.Shutdown(absl::Minutes(1)).ok());
  }
}

// Gives its stop tokens to the test, and has a child, which ends before it.
class Holder : public Actor<Holder> {
 public:
  Holder(std::vector<std::stop_token>* tokens, std::vector<Address<Notebook>>* children)
      : tokens_(tokens), children_(children) {}
  void Started(Context& context) {
    tokens_->push_back(context.StopToken());
    children_->push_back(context.Spawn<Notebook>());
  }
  std::string Handle(Crash, Context&) { throw std::runtime_error("fell"); }

 private:
  std::vector<std::stop_token>* tokens_;
  std::vector<Address<Notebook>>* children_;
};

TEST(StopTokenTest, IsEachIncarnationsOwnAndToldBeforeItsChildrenHaveEnded) {
  TestSystem test;
  std::vector<std::stop_token> tokens;
  std::vector<Address<Notebook>> children;
  Address<Holder> holder = test.system.Spawn<Holder>(&tokens, &children);
  test.Settle();
  holder.Tell(Crash{});
  while (!tokens[0].stop_requested()) test.simulator.Step();
  EXPECT_TRUE(children[0].alive());
  test.Settle();
  ASSERT_EQ(tokens.size(), 2u);
  EXPECT_FALSE(tokens[1].stop_requested());
  holder.Stop();
  while (!tokens[1].stop_requested()) test.simulator.Step();
  EXPECT_TRUE(children[1].alive());
}

}  // namespace
}  // namespace troupe
