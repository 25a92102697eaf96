// Fairness among actors, and a stress of the whole core for ThreadSanitizer: small mailboxes, short turns, more
// workers than cores, deadlines that pass, actors that stop in the middle.
#include "actor/executor/workers.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "actor/base/random.h"
#include "actor/executor/thread_executor.h"
#include "actor/testing/held_workers.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

struct Flood {};
struct Hello {
  using Result = int;
};
// Never has an empty mailbox again.
class Flooded : public Actor<Flooded> {
 public:
  void Handle(Flood flood, Context& context) { context.self().Tell(flood); }
};
class Neighbour : public Actor<Neighbour> {
 public:
  int Handle(Hello, Context&) { return 1; }
};

TEST(FairnessTest, AFloodedActorStarvesNoNeighbour) {
  ThreadExecutor executor({.workers = 1});
  ActorSystem system(executor);
  Address<Neighbour> neighbour = system.Spawn<Neighbour>();
  Address<Flooded> flooded = system.Spawn<Flooded>();
  flooded.Tell(Flood{});
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(neighbour.Ask(Hello{}).Wait().ok());
}

TEST(FairnessTest, MoreFloodedActorsThanAWorkersQueueHoldsAllGetTurns) {
  struct Member : Actor<Member> {
    void Handle(Flood flood, Context& context) { context.self().Tell(flood); }
    int Handle(Hello, Context&) { return 1; }
  };
  struct Found {
    using Result = std::vector<Address<Member>>;
  };
  struct Founder : Actor<Founder> {
    Found::Result Handle(Found, Context& context) {
      Found::Result members(3 * BasicReadyWork<ThreadPlatform>::kCapacity);
      for (Address<Member>& member : members) (member = context.system().Spawn<Member>()).Tell(Flood{});
      return members;
    }
  };
  ThreadExecutor executor({.workers = 2, .messages_per_turn = 2});
  ActorSystem system(executor);
  const Found::Result members = *system.Spawn<Founder>().Ask(Found{}, absl::Minutes(1)).Wait();
  std::vector<Future<int>> answers;
  for (const Address<Member>& member : members) answers.push_back(member.Ask(Hello{}, absl::Minutes(1)));
  for (Future<int>& answer : answers) ASSERT_TRUE(std::move(answer).Wait().ok());
}

// A piece of work for Slow. If it names a neighbour, Slow asks that first, and the neighbour waits for the end of the
// turn.
struct Labor {
  bool quick = false;
  Address<Neighbour> neighbour = {};
  std::promise<int>* handled_before = nullptr;  // the number that Slow had handled when the neighbour's turn came
};
// A message that is not quick takes long enough for the coarsest clock to see.
class Slow : public Actor<Slow> {
 public:
  void Handle(Labor labor, Context& context) {
    if (labor.neighbour) {
      labor.neighbour.Ask(Hello{}, absl::Seconds(60)).Then([this, before = labor.handled_before](const auto&) {
        before->set_value(handled_);  // runs on the only worker, so it races with nothing
      });
    }
    const Instant end = context.Now() + (labor.quick ? absl::ZeroDuration() : absl::Milliseconds(12));
    while (context.Now() < end) {
    }
    ++handled_;
  }

 private:
  int handled_ = 0;
};

// Returns how many slow messages one turn handles before the neighbour, which the first of them asks, gets its turn.
int SlowOnesBeforeTheNeighbour(int quick) {
  ThreadExecutor executor({.workers = 1, .messages_per_turn = 1000});
  ActorSystem system(executor);
  Address<Neighbour> neighbour = system.Spawn<Neighbour>();
  EXPECT_TRUE(neighbour.Ask(Hello{}).Wait().ok());
  Address<Slow> slow = system.Spawn<Slow>();
  std::promise<int> handled_before;
  std::future<int> handled = handled_before.get_future();
  for (int i = 0; i < quick; ++i) slow.Tell(Labor{.quick = true});
  slow.Tell(Labor{.neighbour = neighbour, .handled_before = &handled_before});
  for (int i = 1; i < 64; ++i) slow.Tell(Labor{});
  const int slow_ones = handled.get() - quick;
  slow.Stop();
  return slow_ones;
}

TEST(FairnessTest, ATurnOfSlowMessagesEndsEarly) { EXPECT_LE(SlowOnesBeforeTheNeighbour(/*quick=*/0), 4); }

// Quick messages at the beginning of a turn must not hide the slow ones after them.
TEST(FairnessTest, ATurnEndsEarlyAlsoWhenOnlyItsLaterMessagesAreSlow) {
  EXPECT_LE(SlowOnesBeforeTheNeighbour(/*quick=*/512), 8);
}

struct Block {
  Address<Neighbour> neighbour;
  std::promise<bool>* neighbour_answered_in_time;
  Address<Flooded> flooded = {};  // if set, the other worker runs this actor before the neighbour is asked
};
class Blocker : public Actor<Blocker> {
 public:
  void Handle(Block block, Context&) {
    if (block.flooded) {
      block.flooded.Tell(Flood{});
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    auto answered = std::make_shared<std::promise<void>>();
    block.neighbour.Ask(Hello{}, absl::Seconds(60)).Then([answered](absl::StatusOr<int>) { answered->set_value(); });
    // No handler should wait like this, but the actors that wait behind it must not suffer.
    const std::future_status status = answered->get_future().wait_for(std::chrono::seconds(20));
    block.neighbour_answered_in_time->set_value(status == std::future_status::ready);
  }
};

TEST(FairnessTest, WhatWaitsBehindAHandlerThatDoesNotEndMovesToAnotherWorker) {
  ThreadExecutor executor({.workers = 2});
  ActorSystem system(executor);
  std::promise<bool> answered_in_time;
  system.Spawn<Blocker>().Tell(Block{system.Spawn<Neighbour>(), &answered_in_time});
  EXPECT_TRUE(answered_in_time.get_future().get());
}

// A worker that takes some of the waiting work and is then held by it leaves the rest to a worker that sleeps.
TEST(FairnessTest, WhatWaitsBehindTwoHandlersThatDoNotEndMovesToTheThirdWorker) {
  ThreadExecutor executor({.workers = 3});
  ActorSystem system(executor);
  // The pause of 5 ms lets all workers without work fall asleep.
  EXPECT_TRUE(testing::TheLastWorkerTakesWhatWaits(system, 3, absl::Milliseconds(5), absl::Seconds(20)));
}

TEST(FairnessTest, WhatWaitsBehindAHandlerThatDoesNotEndMovesAlsoToAWorkerThatNeverComesToAnEnd) {
  ThreadExecutor executor({.workers = 2});
  ActorSystem system(executor);
  std::promise<bool> answered_in_time;
  system.Spawn<Blocker>().Tell(Block{system.Spawn<Neighbour>(), &answered_in_time, system.Spawn<Flooded>()});
  EXPECT_TRUE(answered_in_time.get_future().get());
}

TEST(FairnessTest, ATurnHandlesAtLeastOneMessage) {
  ThreadExecutor executor({.messages_per_turn = 0, .dispatchers = {{.name = "reports", .messages_per_turn = -1}}});
  ActorSystem system(executor);
  for (const Dispatch& dispatch : {Dispatch(), Dispatch::Named("reports"), Dispatch::Pinned()}) {
    EXPECT_TRUE(system.Spawn<Neighbour>({.dispatch = dispatch}).Ask(Hello{}, absl::Minutes(1)).Wait().ok());
  }
}

// The kernel's counts for all threads of this process that have one name.
struct ThreadCounts {
  int threads = 0;
  Duration cpu;
  int64_t sleeps = 0;  // times that one of them gave its processor away
};
ThreadCounts CountsOf(const std::string& name) {
  ThreadCounts counts;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string its_name, word;
    std::getline(std::ifstream(task.path() / "comm"), its_name);
    if (its_name != name) continue;
    ++counts.threads;
    int64_t nanos = 0;
    std::ifstream(task.path() / "schedstat") >> nanos;
    counts.cpu += absl::Nanoseconds(nanos);
    int64_t sleeps = 0;
    for (std::ifstream status(task.path() / "status"); status >> word;) {
      if (word == "voluntary_ctxt_switches:" && status >> sleeps) counts.sleeps += sleeps;
    }
  }
  return counts;
}

TEST(ParkingTest, NobodyPollsWhileNothingIsToDo) {
  ThreadExecutor executor({.workers = 4, .dispatchers = {{.name = "reports", .workers = 2}}});
  ActorSystem system(executor);
  for (Dispatch dispatch : {Dispatch(), Dispatch::Named("reports"), Dispatch::Pinned()}) {
    Address<Neighbour> neighbour = system.Spawn<Neighbour>({.dispatch = dispatch});
    ASSERT_TRUE(neighbour.Ask(Hello{}, absl::Minutes(1)).Wait().ok());
  }
  for (const char* name : {"worker", "reports", "pinned"}) {
    std::promise<ThreadCounts> begin, end;
    // The workers may need the first moments to fall asleep.
    executor.RunAt(executor.Now() + absl::Milliseconds(200), [&] { begin.set_value(CountsOf(name)); });
    executor.RunAt(executor.Now() + absl::Milliseconds(400), [&] { end.set_value(CountsOf(name)); });
    const ThreadCounts before = begin.get_future().get();
    const ThreadCounts after = end.get_future().get();
    EXPECT_GE(before.threads, 1) << name;
    EXPECT_EQ(after.sleeps, before.sleeps) << name << " was awake";
    EXPECT_EQ(after.cpu, before.cpu) << name;
  }
}

// The stress test.

class Gossip;
struct Meet {
  std::vector<Address<Gossip>> others;
};
struct Rumor {
  using Result = int;
  int hops;
};
struct Counts {
  std::atomic<int64_t> asked{0};
  std::atomic<int64_t> ended{0};
};
// Asks other actors before it answers, with deadlines some of which pass, and sometimes stops or fails.
class Gossip : public Actor<Gossip> {
 public:
  Gossip(uint64_t seed, Counts* counts) : random_(seed), counts_(counts) {}
  void Handle(Meet meet, Context&) { others_ = std::move(meet.others); }
  int Handle(Rumor rumor, Context& context) {
    if (random_.PerMille(20)) throw std::runtime_error("a slip of the tongue");
    if (random_.PerMille(5)) context.Stop();
    if (rumor.hops == 0 || others_.empty()) return 0;
    Address<Gossip>& other = others_[random_.Below(others_.size())];
    ++counts_->asked;
    const Duration timeout = random_.PerMille(300) ? absl::Microseconds(random_.Below(200)) : absl::Seconds(30);
    context.Then(other.Ask(Rumor{rumor.hops - 1}, timeout), [](absl::StatusOr<int>) {});
    ++counts_->asked;
    other.Ask(Rumor{rumor.hops - 1}, timeout).Then([counts = counts_](absl::StatusOr<int>) { ++counts->ended; });
    return rumor.hops;
  }

 private:
  Random random_;
  Counts* counts_;
  std::vector<Address<Gossip>> others_;
};

TEST(StressTest, EveryAskEndsHoweverActorsStopFailAndFillUp) {
  Counts counts;
  std::atomic<int64_t> asked_outside{0}, ended_outside{0};
  {
    ThreadExecutor executor({.workers = 6, .messages_per_turn = 3});
    ActorSystem system(executor);
    std::vector<std::thread> users;
    for (uint64_t user = 0; user < 3; ++user) {
      users.emplace_back([&, user] {
        Random random(user);
        for (int round = 0; round < 100; ++round) {
          std::vector<Address<Gossip>> all;
          for (int i = 0; i < 8; ++i) {
            all.push_back(
                system.Spawn<Gossip>(SpawnOptions{.mailbox_capacity = 16,
                                                  .overflow = i % 4 == 0 ? Overflow::kDropOldest : Overflow::kReject,
                                                  .restart_limit = {.max_restarts = 3}},
                                     random.Next(), &counts));
          }
          for (const auto& gossip : all) gossip.Tell(Meet{all});
          for (int i = 0; i < 60; ++i) {
            ++asked_outside;
            Future<int> answer = all[random.Below(all.size())].Ask(Rumor{4}, absl::Milliseconds(1 + random.Below(20)));
            if (i % 10 == 0) {
              (void)std::move(answer).Wait();
              ++ended_outside;
            } else {
              std::move(answer).Then([&](absl::StatusOr<int>) { ++ended_outside; });
            }
          }
          for (const auto& gossip : all) gossip.Stop();
        }
      });
    }
    for (std::thread& user : users) user.join();
    EXPECT_TRUE(system.Shutdown(absl::Seconds(60)).ok());
  }
  EXPECT_EQ(ended_outside.load(), asked_outside.load());
  EXPECT_EQ(counts.ended.load() * 2, counts.asked.load());
  EXPECT_GT(counts.asked.load(), 1000);
}

}  // namespace
}  // namespace troupe
