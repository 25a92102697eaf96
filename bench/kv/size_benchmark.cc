#include "bench/kv/size_benchmark.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "bench/harness/bench_keys.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

struct StoreSize {
  const char* name;
  uint64_t keys;
};

constexpr std::array<StoreSize, 2> kStoreSizes = {{{"keys_100k", 100'000}, {"keys_1m", 1'000'000}}};
// The default budget is the machine's memory, which any result would stay within.
constexpr int kBudgetMib = 512;
// Written again before each restart, so that every restart has a log to replay.
constexpr BenchKeys kRecentKeys = {BigKey, 0, 10'000};
constexpr absl::Duration kServeTimeout = absl::Seconds(60);

class SizeBenchmark {
 public:
  SizeBenchmark(std::vector<ComparedCluster*> clusters, const BenchConfig& config, const std::atomic<bool>& stop,
                MeasuredRuns& runs)
      : clusters_(std::move(clusters)), config_(config), stop_(stop), runs_(runs) {}

  // Adds keys until the clusters have this size.
  absl::Status Measure(const StoreSize& size) {
    workload_ = size.name;
    const BenchKeys added = {BigKey, keys_.end, size.keys};
    keys_.end = size.keys;
    runs_.Add("kv3." + workload_ + ".budget_mib", kBudgetMib, "MiB");
    runs_.CompareWithEtcd(workload_ + ".get", "p50_ms");
    absl::Status status = InTurns(1, [&](ComparedCluster& cluster, size_t) { return cluster.Fill(added); });
    if (!status.ok()) return status;
    status = InTurns(config_.runs, [&](ComparedCluster& cluster, size_t) {
      return runs_.Measure(NameOf(cluster, "get"), [&](absl::Duration duration) { return Get(cluster, duration); });
    });
    if (!status.ok()) return status;
    for (const ComparedCluster* cluster : clusters_) AddMemory(*cluster);
    const size_t victims = std::min<size_t>(config_.runs, ComparedCluster::kNodes);
    return InTurns(victims, [&](ComparedCluster& cluster, size_t node) {
      const absl::Status killed = TimeRestart(cluster, node, &ComparedCluster::Kill, "restart_killed_s");
      return killed.ok() ? TimeRestart(cluster, node, &ComparedCluster::Stop, "restart_stopped_s") : killed;
    });
  }

 private:
  std::string NameOf(const ComparedCluster& cluster, const char* result) const {
    return absl::StrCat(cluster.name(), ".", workload_, ".", result);
  }

  absl::Status InTurns(size_t turns, const std::function<absl::Status(ComparedCluster&, size_t turn)>& work) {
    for (size_t turn = 0; turn < turns; ++turn) {
      for (ComparedCluster* cluster : clusters_) {
        absl::Status status = cluster->Use([&] { return work(*cluster, turn); });
        if (stop_) return absl::CancelledError("interrupted");
        if (!status.ok()) return status;
      }
    }
    return absl::OkStatus();
  }

  // One caller reads random keys, each from its leader.
  absl::StatusOr<LoadResult> Get(ComparedCluster& cluster, absl::Duration duration) {
    std::array<std::unique_ptr<StoreConnection>, ComparedCluster::kNodes> connections;
    for (size_t node = 0; node < connections.size(); ++node) connections[node] = cluster.Connect(node);
    LoadResult result;
    const SteadyTime begin = std::chrono::steady_clock::now();
    const SteadyTime end = begin + absl::ToChronoNanoseconds(duration);
    SteadyTime now = begin;
    while (now < end && !stop_) {
      const std::string key = keys_.Draw(random_);
      if (absl::Status read = connections[cluster.LeaderOf(key)]->Get(key); !read.ok()) return read;
      const SteadyTime sent = std::exchange(now, std::chrono::steady_clock::now());
      result.latency.Record(static_cast<uint64_t>((now - sent) / std::chrono::nanoseconds(1)));
    }
    result.seconds = std::chrono::duration<double>(now - begin).count();
    return result;
  }

  void AddMemory(const ComparedCluster& cluster) {
    double resident = 0, peak = 0;
    for (size_t node = 0; node < ComparedCluster::kNodes; ++node) {
      resident = std::max(resident, cluster.ResidentMib(node));
      peak = std::max(peak, PeakResidentMib(cluster.pid(node)));
    }
    runs_.Add(NameOf(cluster, "rss_mib"), resident, "MiB");
    runs_.Add(NameOf(cluster, "peak_mib"), peak, "MiB");
  }

  absl::Status TimeRestart(ComparedCluster& cluster, size_t node, void (ComparedCluster::*end)(size_t),
                           const char* result) {
    if (absl::Status written = cluster.Fill(kRecentKeys); !written.ok()) return written;
    (cluster.*end)(node);
    const absl::Time begin = absl::Now();
    absl::Status status = cluster.Restart(node);
    if (status.ok()) status = AwaitGet(cluster, node);
    if (!status.ok()) return status;
    runs_.Add(NameOf(cluster, result), absl::ToDoubleSeconds(absl::Now() - begin), "s");
    return cluster.AwaitHealth();
  }

  // Each attempt has a new connection, since gRPC would back off for a second on one that has failed.
  absl::Status AwaitGet(const ComparedCluster& cluster, size_t node) {
    const absl::Time deadline = absl::Now() + kServeTimeout;
    while (!stop_) {
      const absl::Status read = cluster.Connect(node)->Get(kRecentKeys.Draw(random_));
      if (read.ok()) return absl::OkStatus();
      if (absl::IsNotFound(read) || absl::Now() > deadline) {
        return absl::UnavailableError("a restarted node does not serve its keys: " + read.ToString());
      }
      absl::SleepFor(absl::Milliseconds(10));
    }
    return absl::CancelledError("interrupted");
  }

  const std::vector<ComparedCluster*> clusters_;
  const BenchConfig& config_;
  const std::atomic<bool>& stop_;
  MeasuredRuns& runs_;
  std::string workload_;
  BenchKeys keys_ = {BigKey, 0, 0};  // those that the clusters have
  Random random_{1};
};

}  // namespace

absl::Status MeasureStoreSizes(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                               MeasuredRuns& runs) {
  absl::StatusOr<std::vector<ComparedCluster*>> clusters =
      launcher.StartEach({absl::StrCat("--memory=", kBudgetMib, "MiB")});
  if (!clusters.ok()) return clusters.status();
  SizeBenchmark benchmark(*std::move(clusters), config, stop, runs);
  for (const StoreSize& size : kStoreSizes) {
    if (!config.Wants(absl::StrCat("kv3.", size.name))) continue;
    if (absl::Status status = benchmark.Measure(size); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace troupe
