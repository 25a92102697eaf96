#include "actor/executor/outside_batch.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include "actor/actor.h"
#include "actor/executor/thread_executor.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

struct OneTurn final : Runnable {
  void RunTurn(int) override { ran.set_value(); }
  uint64_t trace_id() const override { return 0; }

  std::promise<void> ran;
};

bool HasRun(std::future<void>& ran, std::chrono::seconds within) {
  return ran.wait_for(within) == std::future_status::ready;
}

constexpr std::chrono::seconds kNow(0);
constexpr std::chrono::seconds kEventually(60);

struct Knock {
  std::promise<void>* heard = nullptr;
};

class Doorman : public Actor<Doorman> {
 public:
  void Handle(Knock knock, Context&) {
    if (knock.heard != nullptr) knock.heard->set_value();
  }
};

struct CountedHook final : EndOfTurnHook {
  void EndOfTurn() override { ++calls; }

  int calls = 0;
};

TEST(OutsideBatchTest, TurnsBeginWhenTheOutermostBatchEnds) {
  OneTurn held, other;
  std::future<void> held_ran = held.ran.get_future(), other_ran = other.ran.get_future();
  ThreadExecutor executor({.workers = 1});
  {
    const OutsideBatch outer;
    {
      const OutsideBatch inner;
      executor.Schedule(held);
    }
    // The only worker would have run `held` first.
    std::thread([&] { executor.Schedule(other); }).join();
    EXPECT_TRUE(HasRun(other_ran, kEventually));
    EXPECT_FALSE(HasRun(held_ran, kNow));
  }
  EXPECT_TRUE(HasRun(held_ran, kEventually));
}

TEST(OutsideBatchTest, ServesSeveralExecutorsAndOutlivesThem) {
  OneTurn first, second;
  std::future<void> first_ran = first.ran.get_future(), second_ran = second.ran.get_future();
  ThreadExecutor lasting({.workers = 1});
  {
    const OutsideBatch batch;
    ThreadExecutor ending({.workers = 1});
    lasting.Schedule(first);
    ending.Schedule(second);
  }
  EXPECT_TRUE(HasRun(first_ran, kEventually));
  EXPECT_FALSE(HasRun(second_ran, kNow));
}

TEST(OutsideBatchTest, ManyMessagesDoNotWaitForTheEnd) {
  ThreadExecutor executor({.workers = 1});
  ActorSystem system(executor);
  for (const size_t capacity : {size_t{100}, size_t{100'000}}) {
    const Address<Doorman> doorman = system.Spawn<Doorman>({.mailbox_capacity = capacity});
    std::promise<void> heard;
    std::future<void> was_heard = heard.get_future();
    {
      const OutsideBatch batch;
      doorman.Tell(Knock{&heard});
      for (size_t i = 0; i < std::min(OutsideBatch::kMaxMessages, capacity / 4); ++i) doorman.Tell(Knock{});
      EXPECT_TRUE(HasRun(was_heard, kEventually)) << capacity;
    }
    EXPECT_TRUE(doorman.Ask(Knock{}, absl::Minutes(1)).Wait().ok());
  }
}

TEST(OutsideBatchTest, TheThreadMayWaitForAnAnswer) {
  ThreadExecutor executor({.workers = 1});
  ActorSystem system(executor);
  const OutsideBatch batch;
  const auto hook = std::make_shared<CountedHook>();
  EXPECT_TRUE(CallAtEndOfTurn(hook));
  EXPECT_TRUE(system.Spawn<Doorman>().Ask(Knock{}, absl::Minutes(1)).Wait().ok());
  EXPECT_EQ(hook->calls, 1) << "a hook may send the question";
}

TEST(OutsideBatchTest, AHookIsCalledOnceAtTheEnd) {
  const auto hook = std::make_shared<CountedHook>();
  {
    const OutsideBatch batch;
    EXPECT_TRUE(CallAtEndOfTurn(hook));
    EXPECT_TRUE(CallAtEndOfTurn(hook));
    EXPECT_EQ(hook->calls, 0);
  }
  EXPECT_EQ(hook->calls, 1);
  EXPECT_FALSE(CallAtEndOfTurn(hook));
}

}  // namespace
}  // namespace troupe
