#include "bench/kv/cluster_outages.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/kv/client_load.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

constexpr size_t kNodes = ThreeNodes::kNodes;
constexpr int kOutages = 50;
constexpr absl::Duration kCatchUpPatience = absl::Seconds(60);
constexpr int kCallersWhileRestarting = 16;
constexpr absl::Duration kIdle = absl::Seconds(10);

void Add(LiveReport& report, const std::string& name, double value, const std::string& unit) {
  ShowRun(name, 1, value, unit);
  report.Add(Figure{name, SpreadOf({value}), unit});
}

// Lets `hurt` take a node away, and `heal` bring it back, one node after the other. The outage lasts until a key that
// the node led is written again. The client has all nodes' addresses, as a program would.
absl::Status MeasureFailover(const std::string& name, ThreeNodes& nodes, const std::atomic<bool>& stop,
                             LiveReport& report, const std::function<void(size_t)>& hurt,
                             const std::function<absl::Status(size_t)>& heal) {
  std::vector<double> outages;
  ClientLoad client(nodes.endpoints(), stop);
  for (int i = 0; i < kOutages && !stop; ++i) {
    const size_t victim = static_cast<size_t>(i) % kNodes;
    absl::Status ready = nodes.AwaitHealth();
    if (ready.ok()) ready = nodes.AwaitLeaders();
    if (!ready.ok()) return ready;
    const std::string key = nodes.load().KeyLedBy(victim);
    if (absl::Status connected = client.Set(key); !connected.ok()) return connected;
    hurt(victim);
    const absl::Time began = absl::Now();
    if (absl::Status done = client.Set(key); !done.ok()) return done;
    outages.push_back(absl::ToDoubleSeconds(absl::Now() - began));
    ShowRun(name, outages.size(), outages.back() * 1000, "ms");
    if (absl::Status healed = heal(victim); !healed.ok()) return healed;
  }
  if (stop) return absl::CancelledError("interrupted");
  std::sort(outages.begin(), outages.end());
  Add(report, name + ".p50_s", outages[outages.size() / 2], "s");
  Add(report, name + ".p99_s", outages.back(), "s");
  return absl::OkStatus();
}

absl::Status MeasureRollingRestart(ThreeNodes& nodes, const std::atomic<bool>& stop, LiveReport& report) {
  ClientLoad client(nodes.endpoints(), stop);
  client.BeginRun(ClientCall::kSet, kCallersWhileRestarting);
  absl::Status status;
  for (size_t node = 0; node < kNodes && status.ok(); ++node) {
    nodes.Stop(node);
    status = nodes.Restart(node);
    if (status.ok()) status = nodes.AwaitHealth();
  }
  const LoadResult result = client.EndRun();
  if (!status.ok()) return status;
  report.AddErrors(result.failed);
  if (result.failed > 0) report.AddNote("rolling restart: " + result.first_failure);
  Add(report, "kv3.rolling_restart.failed.count", static_cast<double>(result.failed), "calls");
  Add(report, "kv3.rolling_restart.max_pause_ms", static_cast<double>(result.latency.Percentile(100)) / 1e6, "ms");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureOutages(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report) {
  absl::Status status = nodes.AwaitHealth();
  if (status.ok() && config.Wants("kv3.failover")) {
    status = MeasureFailover(
        "kv3.failover", nodes, stop, report, [&](size_t node) { nodes.Kill(node); },
        [&](size_t node) { return nodes.Restart(node); });
  }
  if (status.ok() && config.Wants("kv3.failover_silent")) {
    const auto thaw = [&](size_t node) {
      nodes.SetFrozen(node, false);
      return absl::OkStatus();
    };
    status = MeasureFailover(
        "kv3.failover_silent", nodes, stop, report, [&](size_t node) { nodes.SetFrozen(node, true); }, thaw);
  }
  if (status.ok()) status = nodes.AwaitHealth();
  if (status.ok() && config.Wants("kv3.rolling_restart")) status = MeasureRollingRestart(nodes, stop, report);
  return status;
}

// The memory is what a leader's node needs above what it had before, since it keeps what the absent one lacks.
absl::Status MeasureCatchUp(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report) {
  const size_t victim = kNodes - 1;
  LoadGenerator others({nodes.endpoints()[0], nodes.endpoints()[1]}, stop);
  if (absl::StatusOr<int> pid = others.Connect(absl::Seconds(5)); !pid.ok()) return pid.status();
  const auto memory = [&] { return std::max(ResidentMegabytes(nodes.pid(0)), ResidentMegabytes(nodes.pid(1))); };
  const double idle = memory();
  double most = idle;
  const auto write_until = [&](absl::Time end, const std::function<bool()>& done) {
    while (absl::Now() < end && !done() && !stop) {
      others.Run(CallKind::kSet, 64, std::min(absl::Seconds(1), end - absl::Now()));
      most = std::max(most, memory());
    }
  };
  nodes.Kill(victim);
  write_until(absl::Now() + config.down, [] { return false; });
  const absl::Time back = absl::Now();
  if (absl::Status again = nodes.Restart(victim); !again.ok()) return again;
  const auto healthy = [&] { return nodes.load().NodesMayFail() == 1; };
  write_until(back + kCatchUpPatience, healthy);
  if (!healthy()) return absl::DeadlineExceededError("the node has not caught up after a minute");
  Add(report, "kv3.catch_up.s", absl::ToDoubleSeconds(absl::Now() - back), "s");
  Add(report, "kv3.catch_up.mb", most - idle, "MB");
  return absl::OkStatus();
}

absl::Status MeasureIdleNodes(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report) {
  for (const int shards : {64, 1000}) {
    const std::string name = shards == 64 ? "kv3.idle" : "kv3.idle_1000";
    if (!config.Wants(name)) continue;
    absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
    if (!directory.ok()) return directory.status();
    ThreeNodes nodes("troupe-node", (*directory)->path(), stop);
    double ignored = 0;
    if (absl::Status started = nodes.Start(&ignored, shards); !started.ok()) {
      (*directory)->KeepLogsOnFailure(started);
      return started;
    }
    // Leaders move to where they belong within some seconds, and then all is quiet.
    absl::SleepFor(kIdle);
    const double before = CpuSeconds(nodes.pid(1));
    absl::SleepFor(kIdle);
    Add(report, name + ".cpu_percent", (CpuSeconds(nodes.pid(1)) - before) / absl::ToDoubleSeconds(kIdle) * 100, "%");
    Add(report, name + ".mb", ResidentMegabytes(nodes.pid(1)), "MB");
  }
  return absl::OkStatus();
}

}  // namespace troupe
