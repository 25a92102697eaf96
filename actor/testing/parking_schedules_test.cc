// The production code of parking and of the ready queues, in virtual time, under schedules that are drawn from seeds.
// Whichever handlers do not end, the actors behind them must run soon while a worker is free. If any one of the
// protocol's rules is missing, some actor must wait for too long.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "actor/executor/ready_work.h"
#include "actor/testing/model_platform.h"
#include "actor/testing/schedule_explorer.h"
#include "actor/testing/testkit.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using testing::ModelPlatform;
using testing::ScheduleExplorer;
using Nanos = std::chrono::nanoseconds;

constexpr Nanos kSoon = milliseconds(20);
#if defined(__SANITIZE_THREAD__)
constexpr uint64_t kSeeds = 1'000;  // ThreadSanitizer makes these tests much slower, and they have only one thread
#else
constexpr uint64_t kSeeds = 10'000;
#endif

// A step of an actor's turn. An actor that floods gets another turn at once, until the run is over; the others have
// one.
struct Deed {
  enum Kind { kTell, kSpend, kBlock, kFlood, kCross } kind;
  size_t actor = 0;  // kTell
  Nanos spent = {};  // kSpend
};
Deed Tell(size_t actor) { return {Deed::kTell, actor}; }
Deed Spend(Nanos time) { return {Deed::kSpend, 0, time}; }
Deed Block() { return {Deed::kBlock}; }
Deed Flood() { return {Deed::kFlood}; }
// Stands for many messages to actors of other workers, after which the worker may give way.
Deed Cross() { return {Deed::kCross}; }

struct OutsideTell {
  Nanos at;
  size_t actor;
};
// Quick actors that a thread outside schedules again and again, each whenever it is idle, until the run is over.
struct Chores {
  size_t count = 0;
  Nanos turn = {};   // the time that each turn takes
  Nanos pause = {};  // the time between two rounds of scheduling
};
// The steps of each actor, and the actors that threads outside schedule. At least one worker is never blocked.
struct Plot {
  size_t workers;
  std::vector<std::vector<Deed>> actors;
  std::vector<std::vector<OutsideTell>> outsiders = {};
  Chores chores = {};
};

Nanos UpTo(Random& random, Nanos time) { return Nanos(random.Below(static_cast<uint64_t>(time.count()))); }

// The next three plots once made an actor wait for ever. Numbers are those of actors; the ones that the first outsider
// schedules come first. With four workers, this function adds an actor that blocks one of them from the beginning.
Plot WithOneMoreBlocked(Plot plot) {
  if (plot.workers == 4) {
    plot.outsiders.push_back({{Nanos(0), plot.actors.size()}});
    plot.actors.push_back({Block()});
  }
  return plot;
}
// The watcher takes one of two actors that wait, and that one blocks too.
Plot OneOfTwoIsTaken(size_t workers, Random& random) {
  return WithOneMoreBlocked(
      {.workers = workers,
       .actors =
           {{Spend(microseconds(600) + UpTo(random, milliseconds(2))), Tell(2), Tell(3), Block()}, {}, {Block()}, {}},
       .outsiders = {{{Nanos(0), 0}, {UpTo(random, microseconds(200)), 1}}}});
}
// The watcher is woken for an actor from outside, which blocks.
Plot TheWatcherIsWanted(size_t workers, Random& random) {
  const Nanos tell = microseconds(600) + UpTo(random, milliseconds(1));
  return WithOneMoreBlocked({.workers = workers,
                             .actors = {{Spend(tell), Tell(2), Block()}, {}, {}, {Block()}},
                             .outsiders = {{{Nanos(0), 0}, {UpTo(random, microseconds(200)), 1}},
                                           {{tell + UpTo(random, microseconds(400)), 3}}}});
}
// A searcher takes an actor from outside, which blocks.
Plot TheSearcherIsWanted(size_t workers, Random& random) {
  const Nanos tell = UpTo(random, microseconds(300));
  return WithOneMoreBlocked(
      {.workers = workers,
       .actors = {{Spend(tell), Tell(2), Block()}, {}, {}, {Block()}},
       .outsiders = {{{Nanos(0), 0}, {Nanos(0), 1}}, {{tell + UpTo(random, microseconds(100)), 3}}}});
}

// The only worker that is not blocked never comes to an end of its own work.
Plot TheLastIsBusy(size_t workers, Random& random) {
  const Nanos tell = UpTo(random, milliseconds(2));
  Plot plot{.workers = workers,
            .actors = {{Spend(microseconds(20)), Flood()}, {Spend(tell), Tell(2), Block()}, {}, {Block()}},
            .outsiders = {{{Nanos(0), 0}, {UpTo(random, milliseconds(1)), 1}, {UpTo(random, milliseconds(2)), 3}}}};
  return WithOneMoreBlocked(std::move(plot));
}

// Work from outside never ends. It takes the workers that are free a part of their time, or all of it.
Plot WorkKeepsComing(size_t workers, Random& random) {
  const Nanos tell = UpTo(random, milliseconds(2));
  Plot plot{.workers = workers,
            .actors = {{Spend(tell), Tell(1), Block()}, {}, {Block()}},
            .outsiders = {{{Nanos(0), 0}}},
            .chores = {.count = 1 + random.Below(8),
                       .turn = microseconds(2 + random.Below(8)),
                       .pause = microseconds(5 + random.Below(40))}};
  if (random.PerMille(500)) plot.outsiders.push_back({{UpTo(random, milliseconds(2)), 2}});
  return plot;
}
// The same with turns that are long, so that few of them end.
Plot LongTurnsKeepComing(size_t workers, Random& random) {
  Plot plot = WorkKeepsComing(workers, random);
  plot.chores = {.count = 2 * workers, .turn = microseconds(100 + random.Below(200)), .pause = microseconds(50)};
  return plot;
}

// All workers always have long turns to run. Work from outside must not wait behind all of them.
Plot AllAreBusy(size_t workers, Random& random) {
  Plot plot{.workers = workers, .actors = {}, .outsiders = {{}, {}}};
  const size_t floods = workers * (2 + random.Below(3));
  const Nanos turn = microseconds(1000 + random.Below(1000));
  for (size_t i = 0; i < floods; ++i) {
    plot.outsiders[0].push_back({Nanos(0), i});
    plot.actors.push_back({Spend(turn), Flood()});
  }
  for (Nanos at = milliseconds(30); at < milliseconds(100); at += UpTo(random, milliseconds(20))) {
    plot.outsiders[1].push_back({at, plot.actors.size()});
    plot.actors.emplace_back();
  }
  return plot;
}

// A random plot: a forest of actors whose roots are scheduled from outside.
Plot AnyPlot(size_t workers, Random& random) {
  Plot plot{.workers = workers, .actors = std::vector<std::vector<Deed>>(4 + random.Below(7))};
  plot.outsiders.resize(1 + random.Below(2));
  size_t blocks_left = workers - 1;
  Nanos at{0};
  for (size_t i = 0; i < plot.actors.size(); ++i) {
    constexpr Nanos kPauses[] = {Nanos(0), microseconds(10), microseconds(100), microseconds(400), milliseconds(2)};
    const Nanos pause = UpTo(random, kPauses[random.Below(std::size(kPauses))] + Nanos(1));
    if (i == 0 || random.PerMille(500)) {
      at += pause;
      plot.outsiders[random.Below(plot.outsiders.size())].push_back({at, i});
      continue;
    }
    std::vector<Deed>& parent = plot.actors[random.Below(i)];
    if (random.PerMille(300)) parent.push_back(Spend(std::min<Nanos>(pause, milliseconds(1))));
    if (random.PerMille(200)) parent.push_back(Cross());
    parent.push_back(Tell(i));
    if (blocks_left > 0 && random.PerMille(400)) {
      parent.push_back(Block());
      --blocks_left;
    }
  }
  for (std::vector<Deed>& deeds : plot.actors) {
    if (blocks_left == 0 || !random.PerMille(400)) continue;
    deeds.push_back(Block());
    --blocks_left;
  }
  return plot;
}

template <typename Rules>
class ParkingModel {
 public:
  explicit ParkingModel(Plot plot) : plot_(std::move(plot)), work_(plot_.workers) {
    for (size_t i = 0; i < plot_.actors.size(); ++i) actors_.push_back(std::make_unique<Actor>(i));
    for (size_t i = 0; i < plot_.chores.count; ++i) chores_.push_back(std::make_unique<Actor>(kChore));
  }

  ScheduleExplorer::Threads Threads() {
    ScheduleExplorer::Threads threads;
    for (size_t i = 0; i < plot_.workers; ++i) {
      threads.push_back([this, i] { Work(work_.worker(i)); });
    }
    for (const std::vector<OutsideTell>& tells : plot_.outsiders) {
      threads.push_back([this, &tells] {
        for (const OutsideTell& tell : tells) {
          if (tell.at > ScheduleExplorer::Now()) ScheduleExplorer::Sleep(tell.at - ScheduleExplorer::Now());
          Schedule(tell.actor, nullptr);
        }
        ++outsiders_done_;
      });
    }
    if (!chores_.empty()) {
      threads.push_back([this] { ScheduleChores(); });
    }
    threads.push_back([this] { Watch(); });
    return threads;
  }

  // Empty if nothing went wrong.
  const std::string& fault() const { return fault_; }
  Nanos longest_wait() const { return longest_wait_; }

 private:
  using Work_ = BasicReadyWork<ModelPlatform, Rules>;
  struct Actor final : Runnable {
    explicit Actor(size_t its_number) : number(its_number) {}
    void RunTurn(int) override {}
    uint64_t trace_id() const override { return number; }

    const size_t number;
    Nanos scheduled = Nanos::max();  // max if the actor does not wait, or floods
    bool idle = true;                // for chores only
  };
  static constexpr size_t kChore = SIZE_MAX;  // the number of all actors that do chores

  void Schedule(size_t actor, typename Work_::Worker* worker) {
    actors_[actor]->scheduled = ScheduleExplorer::Now();
    work_.Schedule(*actors_[actor], worker);
  }

  void ScheduleChores() {
    while (holds_) {
      for (const auto& chore : chores_) {
        if (!chore->idle) continue;
        chore->idle = false;
        work_.Schedule(*chore, nullptr);
      }
      ScheduleExplorer::Sleep(plot_.chores.pause);
    }
  }

  void Work(typename Work_::Worker& worker) {
    while (!work_.stopped()) {
      Runnable* next = work_.Next(worker);
      if (next == nullptr) next = work_.Await(worker);
      if (next != nullptr) RunTurn(static_cast<Actor&>(*next), worker);
    }
  }

  void RunTurn(Actor& actor, typename Work_::Worker& worker) {
    if (actor.number == kChore) {
      ScheduleExplorer::Sleep(plot_.chores.turn);
      actor.idle = true;
      return;
    }
    if (actor.scheduled != Nanos::max()) {
      longest_wait_ = std::max(longest_wait_, ScheduleExplorer::Now() - actor.scheduled);
      actor.scheduled = Nanos::max();
    }
    const std::vector<Deed>& deeds = plot_.actors[actor.number];
    const bool floods = !deeds.empty() && deeds.back().kind == Deed::kFlood;
    if (!floods) ++busy_;
    for (const Deed& deed : deeds) {
      if (deed.kind == Deed::kTell) Schedule(deed.actor, &worker);
      if (deed.kind == Deed::kSpend) ScheduleExplorer::Sleep(deed.spent);
      if (deed.kind == Deed::kCross) CrossToAnother(worker);
      if (deed.kind != Deed::kBlock) continue;
      --busy_;
      ScheduleExplorer::WaitWhile(holds_);
      ++busy_;
    }
    if (!floods) --busy_;
    if (floods && holds_) work_.Schedule(actor, &worker);
  }

  // Counts so many messages that they are frequent, however long the plot has run.
  void CrossToAnother(typename Work_::Worker& worker) {
    auto& other = work_.worker(ScheduleExplorer::Draw(plot_.workers));
    if (&other == &worker) return;
    worker.crossings() = {.partner = &other.lock(), .lead = 1'000'000, .turns_until_look = 1};
  }

  // Runs until nothing more will happen, or until an actor has waited too long.
  void Watch() {
    bool waits = true;
    while (fault_.empty() && (waits || busy_ > 0 || outsiders_done_ < plot_.outsiders.size())) {
      ScheduleExplorer::Sleep(milliseconds(1));
      waits = false;
      for (const auto& actor : actors_) {
        if (actor->scheduled == Nanos::max()) continue;
        waits = true;
        if (ScheduleExplorer::Now() - actor->scheduled <= kSoon) continue;
        fault_ = "actor " + std::to_string(actor->number) + " waits while a worker is free";
      }
    }
    if (fault_.empty() && longest_wait_ > kSoon) fault_ = "an actor has waited too long";
    holds_ = false;
    work_.Stop();
  }

  const Plot plot_;
  Work_ work_;
  std::vector<std::unique_ptr<Actor>> actors_;
  std::vector<std::unique_ptr<Actor>> chores_;
  bool holds_ = true;  // whether handlers that block still do
  size_t busy_ = 0;    // the number of actors in a turn that neither block nor flood
  size_t outsiders_done_ = 0;
  Nanos longest_wait_{0};
  std::string fault_;
};

using PlotOf = Plot (*)(size_t workers, Random& random);

// Returns what went wrong with the plot in the seed's schedule, or an empty string.
template <typename Rules>
std::string FaultOf(PlotOf plot_of, size_t workers, uint64_t seed) {
  static ScheduleExplorer explorer;
  Random random = Random(seed).Split("plot");
  Plot plot = plot_of(workers, random);
  // When the plot begins, the workers still search, or all sleep.
  const Nanos begin = random.PerMille(500) ? milliseconds(3) : milliseconds(0);
  for (std::vector<OutsideTell>& tells : plot.outsiders) {
    for (OutsideTell& tell : tells) tell.at += begin;
  }
  auto model = std::make_unique<ParkingModel<Rules>>(std::move(plot));
  explorer.RunSeed(seed, model->Threads());
  return model->fault();
}

// Does the same with one of the plots, which the seed chooses.
template <typename Rules>
std::string FaultOf(size_t workers, uint64_t seed) {
  constexpr PlotOf kPlots[] = {&OneOfTwoIsTaken,
                               &TheWatcherIsWanted,
                               &TheSearcherIsWanted,
                               &TheLastIsBusy,
                               &WorkKeepsComing,
                               &AllAreBusy,
                               &LongTurnsKeepComing,
                               &AnyPlot,
                               &AnyPlot,
                               &AnyPlot,
                               &AnyPlot};
  return FaultOf<Rules>(kPlots[seed % std::size(kPlots)], workers, seed);
}

class ParkingSchedulesTest : public ::testing::TestWithParam<size_t> {};

TEST_P(ParkingSchedulesTest, WhileAWorkerIsFreeEveryActorRunsSoon) {
  testing::RunSeeds(kSeeds, [](uint64_t seed) { ASSERT_EQ(FaultOf<ParkingRules>(GetParam(), seed), ""); });
}

INSTANTIATE_TEST_SUITE_P(Workers, ParkingSchedulesTest, ::testing::Values(3, 4));

// No other process takes the core, which would end a search early.
struct IdlePlatform : ModelPlatform {
  static void YieldCore() { ScheduleExplorer::Sleep(microseconds(1)); }
};

TEST(SearchTest, AWorkerSearchesForAMomentOnlyAfterItsLastWork) {
  std::optional<BasicReadyWork<IdlePlatform>> work;
  struct Idle final : Runnable {
    void RunTurn(int) override {}
    uint64_t trace_id() const override { return 0; }
  } actor;
  const auto run_once = [&] {
    work->Schedule(actor, &work->worker(0));
    EXPECT_EQ(work->Next(work->worker(0)), &actor);
    work->Await(work->worker(0));
  };
  const auto watch = [&] {
    ScheduleExplorer::Sleep(microseconds(150));
    EXPECT_EQ(work->asleep(), 1U);
    ScheduleExplorer::Sleep(microseconds(100));
    EXPECT_EQ(work->asleep(), 2U);
    work->Stop();
  };
  const auto scenario = [&]() -> ScheduleExplorer::Threads {
    work.emplace(2);
    return {run_once, [&] { work->Await(work->worker(1)); }, watch};
  };
  ScheduleExplorer().Run(/*most_preemptions=*/0, scenario, [] { return !HasFailure(); });
}

// Two busy workers with three actors each. The actors of the first, or of both, send to those of the other.
class GivingWayTest : public ::testing::Test {
 protected:
  struct Talker final : Runnable {
    void RunTurn(int) override {}
    uint64_t trace_id() const override { return 0; }
  };

  // Returns how many of the workers have run out of actors after 20 ms. Each turn sends 64 messages.
  static int WorkersLeftIdle(Nanos turn, bool both_send, uint64_t seed) {
    static ScheduleExplorer explorer;
    BasicReadyWork<ModelPlatform, NoThefts> work(2);
    Talker talkers[2][3];
    int idle = 0;
    const auto run = [&](size_t i) {
      auto& worker = work.worker(i);
      for (Talker& talker : talkers[i]) work.Schedule(talker, &worker);
      while (idle == 0 && ScheduleExplorer::Now() < milliseconds(20)) {
        Runnable* const next = work.Next(worker);
        if (next == nullptr) return void(++idle);
        ScheduleExplorer::Sleep(turn);
        for (int sent = 0; sent < 64 && (i == 0 || both_send); ++sent)
          worker.crossings().Add(&work.worker(1 - i).lock());
        work.Schedule(*next, &worker);
      }
    };
    explorer.RunSeed(seed, {[&] { run(0); }, [&] { run(1); }});
    return idle;
  }

 private:
  struct NoThefts : ParkingRules {
    static constexpr bool kBusyWorkerLooks = false;
  };
};

TEST_F(GivingWayTest, ActorsThatDoLittleButSendComeTogetherOnOneWorker) {
  testing::RunSeeds(200, [](uint64_t seed) { ASSERT_EQ(WorkersLeftIdle(microseconds(5), seed % 2 == 0, seed), 1); });
}

TEST_F(GivingWayTest, ActorsThatWorkForEachMessageKeepBothWorkers) {
  testing::RunSeeds(200, [](uint64_t seed) { ASSERT_EQ(WorkersLeftIdle(microseconds(40), seed % 2 == 0, seed), 0); });
}

class SharingTest : public ::testing::Test {
 protected:
  // Stands for a group of actors that pass one message around, so that one of them is always ready.
  struct Chain final : Runnable {
    void RunTurn(int) override {}
    uint64_t trace_id() const override { return 0; }
  };
  using Work = BasicReadyWork<ModelPlatform>;

  struct Outcome {
    int turns[2] = {};  // for each worker
    int moves = 0;      // turns that ran on another worker than the turn before
  };

  // Starts the chains on the first of two workers. Runs for 10 ms, or until the second has taken `most_turns`.
  static Outcome RunChains(size_t chain_count, bool busy_wait, int most_turns, int stalls, uint64_t seed) {
    static ScheduleExplorer explorer;
    Work work(2);
    std::vector<Chain> chains(chain_count);
    Outcome outcome;
    size_t last = 0;
    const auto run = [&](size_t i) {
      Work::Worker& worker = work.worker(i);
      if (i == 0) {
        for (Chain& chain : chains) work.Schedule(chain, &worker);
      }
      while (!work.stopped()) {
        Runnable* next = work.Next(worker);
        if (next == nullptr) next = busy_wait ? work.Poll(worker) : work.Await(worker);
        if (next == nullptr) continue;
        outcome.moves += std::exchange(last, i) != i;
        ScheduleExplorer::Sleep(microseconds(1));
        work.Schedule(*next, &worker);
        ++outcome.turns[i];
        if (outcome.turns[1] == most_turns || ScheduleExplorer::Now() > milliseconds(10)) work.Stop();
      }
    };
    explorer.RunSeed(seed, {[&] { run(0); }, [&] { run(1); }}, stalls);
    return outcome;
  }
};

TEST_F(SharingTest, IndependentActorsWithShortTurnsSpreadOverIdleWorkers) {
  testing::RunSeeds(20, [](uint64_t seed) {
    ASSERT_EQ(RunChains(2, seed % 2 == 0, /*most_turns=*/100, ScheduleExplorer::kStalls, seed).turns[1], 100);
  });
}

// A chain that waits behind a stalled worker is rightly stolen. Without a stall it must never move.
TEST_F(SharingTest, ASingleChainOfActorsStaysOnItsWorkerUntilAWorkerStalls) {
  testing::RunSeeds(100, [](uint64_t seed) {
    const int stalls = static_cast<int>(seed % (ScheduleExplorer::kStalls + 1));
    ASSERT_LE(RunChains(1, /*busy_wait=*/false, /*most_turns=*/10'000, stalls, seed).moves, stalls);
  });
}

TEST_F(SharingTest, AThiefEmptiesTheQueuesOfItsOwnNumaNodeFirst) {
  ScheduleExplorer explorer;
  Work work(5);
  work.SetNumaNodes({0, 1, 0, 1, 1});
  Chain chains[4];
  std::vector<ptrdiff_t> victims;
  const auto steal_all = [&] {
    for (size_t i = 0; i < 4; ++i) work.Schedule(chains[i], &work.worker(i));
    while (victims.size() < 4) victims.push_back(static_cast<Chain*>(work.Poll(work.worker(4))) - chains);
  };
  explorer.RunSeed(1, {steal_all});
  EXPECT_EQ(victims, (std::vector<ptrdiff_t>{1, 3, 0, 2}));
}

// Each of these breaks one rule.
struct NoWakeForOwnWork : ParkingRules {
  static constexpr bool kOwnWorkWakesAnObserver = false;
};
struct ObserverLeavesWithoutHandingOver : ParkingRules {
  static constexpr bool kLastObserverHandsOver = false;
};
struct SearcherDoesNotLookAgain : ParkingRules {
  static constexpr bool kSearcherLooksAgain = false;
};
struct SleeperDoesNotLookAgain : ParkingRules {
  static constexpr bool kSleeperLooksAgain = false;
};
struct NobodyWatches : ParkingRules {
  static constexpr bool kSleeperWatches = false;
};
// The protocol as it once was: the watcher may be woken for work and then does not count as a searcher, so it hands
// nothing over when it leaves. If it counted, it would.
struct WatcherIsWokenForWork : ParkingRules {
  static constexpr bool kWatcherIsSpared = false;
  static constexpr bool kWokenSearches = false;
};
struct BusyWorkerDoesNotLook : ParkingRules {
  static constexpr bool kBusyWorkerLooks = false;
};

struct BrokenRule {
  std::string name;
  std::string (*fault_of)(size_t workers, uint64_t seed);
};
class BrokenRuleTest : public ::testing::TestWithParam<BrokenRule> {};

TEST_P(BrokenRuleTest, LetsAnActorWait) {
  for (const size_t workers : {size_t{3}, size_t{4}}) {
    uint64_t seed = 1;
    while (seed <= 10'000 && GetParam().fault_of(workers, seed).empty()) ++seed;
    EXPECT_LE(seed, 10'000u) << "not found with " << workers << " workers";
    RecordProperty("found_with_" + std::to_string(workers) + "_workers", std::to_string(seed));
  }
}

INSTANTIATE_TEST_SUITE_P(All, BrokenRuleTest,
                         ::testing::Values(BrokenRule{"NoWakeForOwnWork", &FaultOf<NoWakeForOwnWork>},
                                           BrokenRule{"ObserverLeavesWithoutHandingOver",
                                                      &FaultOf<ObserverLeavesWithoutHandingOver>},
                                           BrokenRule{"SearcherDoesNotLookAgain", &FaultOf<SearcherDoesNotLookAgain>},
                                           BrokenRule{"SleeperDoesNotLookAgain", &FaultOf<SleeperDoesNotLookAgain>},
                                           BrokenRule{"NobodyWatches", &FaultOf<NobodyWatches>},
                                           BrokenRule{"WatcherIsWokenForWork", &FaultOf<WatcherIsWokenForWork>},
                                           BrokenRule{"BusyWorkerDoesNotLook", &FaultOf<BusyWorkerDoesNotLook>}),
                         [](const auto& broken) { return broken.param.name; });

}  // namespace
}  // namespace troupe
