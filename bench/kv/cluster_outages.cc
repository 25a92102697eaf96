#include <algorithm>
#include <functional>
#include <vector>

#include "absl/time/clock.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"
#include "bench/kv/cluster_benchmark.h"
#include "bench/kv/load_generator.h"

namespace troupe {
namespace {

constexpr int kOutagesPerRun = 10;
constexpr absl::Duration kCatchUpPatience = absl::Seconds(60);
constexpr int kCallersWhileRestarting = 16;
constexpr absl::Duration kIdle = absl::Seconds(10);

void Publish(const BenchRun& run, const std::string& name, double value, const std::string& unit) {
  run.results.Add(name, value, unit);
  run.results.Flush();
}

// A key of kPlainKeys whose shard the node leads.
std::string KeyLedBy(const TroupeCluster& nodes, size_t leader) {
  for (uint64_t i = 0; i < kPlainKeys.end; ++i) {
    if (nodes.LeaderOf(PlainKey(i)) == leader) return PlainKey(i);
  }
  return PlainKey(0);
}

// Lets `hurt` take a node away, and `heal` bring it back, one node after the other. The outage lasts until a key that
// the node led is written again. The client has all nodes' addresses, as a program would.
absl::Status MeasureFailover(const std::string& name, const BenchRun& run, TroupeCluster& nodes,
                             const std::function<void(size_t)>& hurt, const std::function<absl::Status(size_t)>& heal) {
  std::vector<double> outages;
  ClientLoad client(nodes.endpoints(), run.stop);
  for (int i = 0; i < kOutagesPerRun * run.config.runs && !run.stop; ++i) {
    const size_t victim = static_cast<size_t>(i) % nodes.size();
    if (absl::Status ready = nodes.AwaitLeaders(); !ready.ok()) return ready;
    const std::string key = KeyLedBy(nodes, victim);
    if (absl::Status connected = client.Set(key); !connected.ok()) return connected;
    hurt(victim);
    const absl::Time began = absl::Now();
    if (absl::Status done = client.Set(key); !done.ok()) return done;
    outages.push_back(absl::ToDoubleSeconds(absl::Now() - began));
    ShowRun(name, outages.size(), outages.back() * 1000, "ms");
    if (absl::Status healed = heal(victim); !healed.ok()) return healed;
  }
  if (run.stop) return absl::CancelledError("interrupted");
  std::sort(outages.begin(), outages.end());
  Publish(run, name + ".p50_s", outages[outages.size() / 2], "s");
  Publish(run, name + ".p99_s", outages.back(), "s");
  return absl::OkStatus();
}

absl::Status MeasureRollingRestart(const BenchRun& run, TroupeCluster& nodes) {
  ClientLoad client(nodes.endpoints(), run.stop);
  client.BeginRun(CallKind::kSet, kCallersWhileRestarting);
  absl::Status status;
  for (size_t node = 0; node < nodes.size() && status.ok(); ++node) {
    status = nodes.Restart(node);
    if (status.ok()) status = nodes.AwaitHealth();
  }
  const LoadResult result = client.EndRun();
  if (!status.ok()) return status;
  run.report.AddErrors(result.failed);
  if (result.failed > 0) run.report.AddNote("rolling restart: " + result.first_failure);
  Publish(run, "kv3.rolling_restart.failed.count", static_cast<double>(result.failed), "calls");
  Publish(run, "kv3.rolling_restart.max_pause_ms", PercentileMs(result.latency, 100), "ms");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureOutages(const BenchRun& run, TroupeCluster& nodes) {
  absl::Status status = nodes.AwaitHealth();
  if (status.ok() && run.config.Wants("kv3.failover")) {
    status = MeasureFailover(
        "kv3.failover", run, nodes, [&](size_t node) { nodes.Kill(node); },
        [&](size_t node) { return nodes.Restart(node); });
  }
  if (status.ok() && run.config.Wants("kv3.failover_silent")) {
    const auto thaw = [&](size_t node) {
      nodes.process(node).SetFrozen(false);
      return absl::OkStatus();
    };
    status = MeasureFailover(
        "kv3.failover_silent", run, nodes, [&](size_t node) { nodes.process(node).SetFrozen(true); }, thaw);
  }
  if (status.ok()) status = nodes.AwaitHealth();
  if (status.ok() && run.config.Wants("kv3.rolling_restart")) status = MeasureRollingRestart(run, nodes);
  return status;
}

// The memory is what a leader's node needs above what it had before, since it keeps what the absent one lacks.
absl::Status MeasureCatchUp(const BenchRun& run, TroupeCluster& nodes) {
  const size_t victim = nodes.size() - 1;
  LoadGenerator others({nodes.endpoint(0), nodes.endpoint(1)}, run.stop);
  if (absl::StatusOr<int> pid = others.Connect(); !pid.ok()) return pid.status();
  const auto memory = [&] { return std::max(ResidentMegabytes(nodes.pid(0)), ResidentMegabytes(nodes.pid(1))); };
  const double idle = memory();
  double most = idle;
  const auto write_until = [&](absl::Time end, const std::function<bool()>& done) {
    while (absl::Now() < end && !done() && !run.stop) {
      others.Run(CallKind::kSet, 64, std::min(absl::Seconds(1), end - absl::Now()));
      most = std::max(most, memory());
    }
  };
  nodes.Kill(victim);
  write_until(absl::Now() + run.config.down, [] { return false; });
  const absl::Time back = absl::Now();
  if (absl::Status again = nodes.Restart(victim); !again.ok()) return again;
  const auto healthy = [&] { return nodes.CheckHealth().ok(); };
  write_until(back + kCatchUpPatience, healthy);
  if (!healthy()) return absl::DeadlineExceededError("the node has not caught up after a minute");
  Publish(run, "kv3.catch_up.s", absl::ToDoubleSeconds(absl::Now() - back), "s");
  Publish(run, "kv3.catch_up.mb", most - idle, "MB");
  return absl::OkStatus();
}

absl::Status MeasureIdleNodes(const BenchRun& run) {
  for (const int shards : {64, 1000}) {
    const std::string name = shards == 64 ? "kv3.idle" : "kv3.idle_1000";
    if (!run.config.Wants(name)) continue;
    const absl::Status status = run.InNewDirectory([&](const BenchRun& here) {
      TroupeCluster nodes(here, {.shards = shards});
      if (absl::Status started = nodes.StartHealthy(); !started.ok()) return started;
      // Leaders move to where they belong within some seconds, and then all is quiet.
      absl::SleepFor(kIdle);
      const double before = CpuSeconds(nodes.pid(1));
      absl::SleepFor(kIdle);
      Publish(run, name + ".cpu_percent", (CpuSeconds(nodes.pid(1)) - before) / absl::ToDoubleSeconds(kIdle) * 100,
              "%");
      Publish(run, name + ".mb", ResidentMegabytes(nodes.pid(1)), "MB");
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace troupe
