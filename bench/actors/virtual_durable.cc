#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "bench/actors/virtual_benchmark.h"
#include "bench/harness/http_get.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"
#include "bench/load/counter_load.h"
#include "troupe/counter/v1/counter.pb.h"

namespace troupe::bench {
namespace {

constexpr uint32_t kQuickActors = 1000;
constexpr uint32_t kFailoverActors = 1000;
constexpr int kKillsPerRun = 10;
constexpr char kActiveCounters[] = R"(troupe_virtual_active{type="counter"} )";
constexpr absl::Duration kScrapeTimeout = absl::Seconds(10);

// Calls go to the owner, as the client library's sets go to the leader.
CounterTargets TargetsOn(const TroupeCluster& nodes, uint32_t actors) {
  CounterTargets targets{.actors = actors, .mode = LoadMode::kLocal};
  for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
    targets.nodes.push_back({nodes.name(node), nodes.endpoint(node)});
  }
  return targets;
}

absl::Status RequireCorrect(CounterLoad& counters) {
  const absl::StatusOr<CounterCheck> check = counters.Check();
  if (!check.ok()) return check.status();
  return check->wrong == 0 ? absl::OkStatus() : absl::DataLossError(check->first_wrong);
}

absl::Status CompareWithSets(const BenchRun& run, const std::string& name, uint32_t actors) {
  TroupeCluster nodes(run);
  if (absl::Status started = AwaitSteadyCluster(nodes); !started.ok()) return started;
  CounterLoad counters(TargetsOn(nodes, actors), run.stop);
  if (absl::Status created = counters.Create(); !created.ok()) return created;
  ClientLoad keys(nodes.endpoints(), run.stop);
  const LoadPlan plan{.duration = run.config.seconds, .workers = kVirtualCallers};
  // Round 0 warms up. The order alternates, so that neither side always pays for the other's compactions.
  for (int round = 0; round <= run.config.runs && !run.stop; ++round) {
    LoadMeasurement writes;
    if (round % 2 == 0) writes = counters.Run(plan);
    const LoadResult sets = keys.Run(CallKind::kSet, kVirtualCallers, plan.duration);
    if (round % 2 == 1) writes = counters.Run(plan);
    if (sets.failed > 0) return absl::UnavailableError("a set failed: " + sets.first_failure);
    if (writes.failed() > 0) {
      return absl::UnavailableError("a call failed: " + writes.errors.begin()->second.first_message);
    }
    if (round == 0) continue;
    run.results.Add(name + ".per_s", writes.calls_per_s(), "1/s");
    run.results.Add(name + ".p50_ms", PercentileMs(writes.asks, 50), "ms");
    run.results.Add(name + ".p99_ms", PercentileMs(writes.asks, 99), "ms");
    run.results.Add(name + ".kv_per_s", FiguresOf(sets, 0).ops_per_s, "1/s");
  }
  run.results.Compare(name + ".kv_ratio", name + ".per_s", name + ".kv_per_s");
  return RequireCorrect(counters);
}

// Sums over all nodes.
struct ActorFootprint {
  double resident_bytes = 0;
  double active = 0;
};

ActorFootprint FootprintOf(const TroupeCluster& nodes) {
  ActorFootprint sum;
  for (size_t node = 0; node < TroupeCluster::kNodes; ++node) {
    const absl::Time deadline = absl::Now() + kScrapeTimeout;
    const std::string metrics =
        HttpGet(nodes.process(node).http_address(), "/metrics", [&] { return absl::Now() > deadline; });
    for (absl::string_view line : absl::StrSplit(metrics, '\n')) {
      double active = 0;
      if (absl::ConsumePrefix(&line, kActiveCounters) && absl::SimpleAtod(line, &active)) sum.active += active;
    }
    sum.resident_bytes += ResidentMegabytes(nodes.pid(node)) * 1e6;
  }
  return sum;
}

// Records the microseconds until each reply.
absl::Status KillOwner(const BenchRun& run, TroupeCluster& nodes, size_t victim, CounterLoad& counters,
                       Histogram& micros) {
  if (absl::Status activated = counters.Activate(); !activated.ok()) return activated;
  const std::vector<uint32_t> actors = counters.OwnedBy(victim, kVirtualCallers);
  if (actors.empty()) return absl::UnavailableError(absl::StrCat(nodes.name(victim), " owns no actor"));
  const absl::Time killed = absl::Now();
  nodes.Kill(victim);
  absl::Status status = counters.Add(actors, [&](const CounterResult&) {
    micros.Record(static_cast<uint64_t>(absl::ToInt64Microseconds(absl::Now() - killed)));
  });
  if (status.ok()) run.results.Add("failover.last_reply_s", absl::ToDoubleSeconds(absl::Now() - killed), "s");
  return status;
}

}  // namespace

absl::Status MeasureDurableWrites(const BenchRun& run) {
  return CompareWithSets(run, "durable", run.config.quick ? kQuickActors : 10'000);
}

absl::Status MeasureHotActor(const BenchRun& run) { return CompareWithSets(run, "hot", 1); }

absl::Status MeasureActorMemory(const BenchRun& run) {
  const uint32_t actors = run.config.quick ? kQuickActors : 1'000'000;
  // This gives active actors their largest budget, whatever the machine has.
  TroupeCluster nodes(run, {.flags = {"--memory=8GiB"}});
  absl::Status status = AwaitSteadyCluster(nodes);
  if (!status.ok()) return status;
  CounterLoad counters(TargetsOn(nodes, actors), run.stop);
  status = counters.Create();
  // New processes have no active actors, and no freed memory that activations could reuse.
  if (status.ok()) status = RestartAll(nodes);
  if (!status.ok()) return status;
  const ActorFootprint before = FootprintOf(nodes);
  if (absl::Status activated = counters.Activate(); !activated.ok()) return activated;
  const ActorFootprint after = FootprintOf(nodes);
  const double active = after.active - before.active;
  if (active <= 0) return absl::UnavailableError(absl::StrCat("/metrics shows no growth of ", kActiveCounters));
  if (active < actors) run.AddNote("memory: some actors were passivated before the last one was active");
  counter::v1::Value state;
  state.set_value(1);
  const double bytes = (after.resident_bytes - before.resident_bytes) / active;
  run.results.Add("memory.active", active, "actors");
  run.results.Add("memory.bytes", bytes - static_cast<double>(state.ByteSizeLong()), "B");
  return RequireCorrect(counters);
}

absl::Status MeasureOwnerFailover(const BenchRun& run) {
  TroupeCluster nodes(run);
  absl::Status status = AwaitSteadyCluster(nodes);
  if (!status.ok()) return status;
  CounterLoad counters(TargetsOn(nodes, kFailoverActors), run.stop);
  status = counters.Create();
  Histogram micros;
  const size_t kills = run.config.quick ? 1 : kKillsPerRun * run.config.runs;
  for (size_t kill = 0; kill < kills && status.ok(); ++kill) {
    const size_t victim = kill % TroupeCluster::kNodes;
    status = KillOwner(run, nodes, victim, counters, micros);
    if (kill + 1 == kills) break;
    if (status.ok()) status = nodes.Restart(victim);
    if (status.ok()) status = AwaitSteadyCluster(nodes);
  }
  if (!status.ok()) return status;
  run.results.Add("failover.p50_s", static_cast<double>(micros.Percentile(50)) / 1e6, "s");
  run.results.Add("failover.p99_s", static_cast<double>(micros.Percentile(99)) / 1e6, "s");
  return RequireCorrect(counters);
}

}  // namespace troupe::bench
