// The programs for scaling, pinning and busy-waiting:
//   actors.pairs.unpinned.wN.per_s   messages of N independent ping-pong pairs on N workers, for N = 1, 2, 4 and so on
//   actors.pairs.unpinned.speedup    that figure for two workers, divided by the one for one worker
//   actors.pairs.pinned.*            the same with pinned workers
//   actors.ask_dispatcher.busy_wait.p99_us   an outside thread asks an idle dispatcher with a CPU of its own
//   actors.ask_dispatcher.sleeping.p99_us    the same without busy-waiting
#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "actor/base/histogram.h"
#include "actor/executor/affinity.h"
#include "actor/executor/processors.h"
#include "actor/topology/topology.h"
#include "bench/actors/actors_harness.h"

namespace troupe::bench {
namespace {

class PairMember;
struct PairWith {
  Address<PairMember> partner;
};
struct Volley {};
// Returns each volley to its partner, until the system shuts down.
class PairMember : public Actor<PairMember> {
 public:
  void Handle(PairWith pair, Context&) { partner_ = std::move(pair.partner); }
  void Handle(Volley volley, Context&) { partner_.Tell(volley); }

 private:
  Address<PairMember> partner_;
};

// One thread spawns and starts all pairs, so the executor itself has to spread them over its workers.
absl::StatusOr<double> PairMessagesPerSecond(int workers, bool pinned, double seconds) {
  const absl::StatusOr<CpuTopology> topology = pinned ? ReadCpuTopology() : CpuTopology();
  if (!topology.ok()) return topology.status();
  const absl::StatusOr<std::unique_ptr<ThreadExecutor>> executor =
      ThreadExecutor::Create({.workers = workers, .pin_workers = pinned, .topology = *topology});
  if (!executor.ok()) return executor.status();
  ActorSystem system(**executor);
  for (int i = 0; i < workers; ++i) {
    const Address<PairMember> first = system.Spawn<PairMember>();
    const Address<PairMember> second = system.Spawn<PairMember>();
    first.Tell(PairWith{second});
    second.Tell(PairWith{first});
    first.Tell(Volley{});
  }
  std::this_thread::sleep_for(std::chrono::duration<double>(seconds / 4));
  const double begin = NowInSeconds();
  const uint64_t before = system.Metrics().total.handled;
  ActorMetrics after;
  do {
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
    after = system.Metrics().total;
  } while (after.handled == before && after.AllDeadLetters() == 0);
  const double took = NowInSeconds() - begin;
  if (after.AllDeadLetters() > 0) return absl::InternalError("messages were lost");
  if (absl::Status stopped = system.Shutdown(absl::Minutes(1)); !stopped.ok()) return stopped;
  return static_cast<double>(after.handled - before) / took;
}

absl::StatusOr<double> PairSpeedUp(bool pinned, double seconds) {
  const absl::StatusOr<double> one = PairMessagesPerSecond(1, pinned, seconds);
  if (!one.ok()) return one.status();
  const absl::StatusOr<double> two = PairMessagesPerSecond(2, pinned, seconds);
  if (!two.ok()) return two.status();
  return *two / *one;
}

absl::StatusOr<double> DispatcherAskP99Micros(bool busy_wait, double seconds) {
  const absl::StatusOr<std::unique_ptr<ThreadExecutor>> executor = ThreadExecutor::Create(
      {.dispatchers = {{.name = "oracle", .cpus = absl::StrCat(AllowedCpus().back()), .busy_wait = busy_wait}}});
  if (!executor.ok()) return executor.status();
  ActorSystem system(**executor);
  const Address<Oracle> oracle = system.Spawn<Oracle>({.dispatch = Dispatch::Named("oracle")});
  std::vector<int> other_cpus = AllowedCpus();
  other_cpus.pop_back();
  Histogram nanos;
  absl::Status asked = oracle.Ask(Question{0}).Wait().status();
  std::thread([&] {
    internal::RestrictThisThread(other_cpus);
    const double end = NowInSeconds() + seconds;
    while (asked.ok() && (nanos.count() == 0 || NowInSeconds() < end)) {
      // Long enough for a worker that does not busy-wait to fall asleep.
      std::this_thread::sleep_for(ParkingTimes::kSearch * 3 / 2);
      const double begin = NowInSeconds();
      asked = oracle.Ask(Question{1}).Wait().status();
      nanos.Record(static_cast<uint64_t>((NowInSeconds() - begin) * 1e9));
    }
  }).join();
  if (!asked.ok()) return asked;
  return static_cast<double>(nanos.Percentile(99)) / 1e3;
}

}  // namespace

std::vector<Program> PlacementPrograms() {
  const int processors = AvailableProcessors();
  std::vector<int> counts;
  for (int workers = 1; workers < processors; workers *= 2) counts.push_back(workers);
  counts.push_back(processors);

  std::vector<Program> programs;
  for (const bool pinned : {false, true}) {
    const char* const prefix = pinned ? "actors.pairs.pinned" : "actors.pairs.unpinned";
    for (const int workers : counts) {
      programs.push_back(
          {.name = absl::StrCat(prefix, ".w", workers, ".per_s"),
           .unit = "1/s",
           .run = [=](const BenchSetting& setting) { return PairMessagesPerSecond(workers, pinned, setting.seconds); },
           .less_is_better = false,
           .one_worker = false});
    }
    programs.push_back({.name = absl::StrCat(prefix, ".speedup"),
                        .unit = "ratio",
                        .run = [=](const BenchSetting& setting) { return PairSpeedUp(pinned, setting.seconds); },
                        .less_is_better = false,
                        .one_worker = false});
  }
  // The dispatcher and the asker need a CPU each.
  if (processors < 2) return programs;
  for (const bool busy_wait : {true, false}) {
    programs.push_back(
        {.name = absl::StrCat("actors.ask_dispatcher.", busy_wait ? "busy_wait" : "sleeping", ".p99_us"),
         .unit = "us",
         .run = [=](const BenchSetting& setting) { return DispatcherAskP99Micros(busy_wait, setting.seconds); },
         .one_worker = false});
  }
  return programs;
}

}  // namespace troupe::bench
