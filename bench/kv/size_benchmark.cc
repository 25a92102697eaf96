#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/harness/machine.h"
#include "bench/kv/cluster_benchmark.h"
#include "bench/kv/store.h"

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
  SizeBenchmark(const BenchRun& run, ComparedStores clusters) : run_(run), clusters_(std::move(clusters)) {}

  // Adds keys until the clusters have this size.
  absl::Status Measure(const StoreSize& size) {
    workload_ = size.name;
    const BenchKeys added = {BigKey, keys_.end, size.keys};
    keys_.end = size.keys;
    run_.results.Add("kv3." + workload_ + ".budget_mib", kBudgetMib, "MiB");
    CompareWithEtcd(run_, workload_ + ".get", "p50_ms");
    absl::Status status =
        UseInTurns(run_, clusters_, 1, [&](ComparedStore& cluster, size_t) { return cluster.Fill(added); });
    if (!status.ok()) return status;
    status = UseInTurns(run_, clusters_, run_.config.runs, [&](ComparedStore& cluster, size_t) {
      return run_.MeasureLoad(NameOf(cluster, "get"), cluster.nodes(), [&](absl::Duration duration) {
        return cluster.GetFromLeaders(keys_, duration, run_.stop);
      });
    });
    if (!status.ok()) return status;
    for (const auto& cluster : clusters_) {
      run_.results.Add(NameOf(*cluster, "rss_mib"), cluster->nodes().Max(ResidentMib), "MiB");
      run_.results.Add(NameOf(*cluster, "peak_mib"), cluster->nodes().Max(PeakResidentMib), "MiB");
    }
    const size_t victims = std::min<size_t>(run_.config.runs, ComparedStore::kNodes);
    return UseInTurns(run_, clusters_, victims, [&](ComparedStore& cluster, size_t node) {
      const absl::Status killed = TimeRestart(cluster, node, &ProcessCluster::Kill, "restart_killed_s");
      return killed.ok() ? TimeRestart(cluster, node, &ProcessCluster::Stop, "restart_stopped_s") : killed;
    });
  }

 private:
  std::string NameOf(const ComparedStore& cluster, const char* result) const {
    return absl::StrCat(cluster.name(), ".", workload_, ".", result);
  }

  absl::Status TimeRestart(ComparedStore& cluster, size_t node, void (ProcessCluster::*end)(size_t),
                           const char* result) {
    if (!run_.config.Wants(absl::StrCat("kv3.", workload_, ".", result))) return absl::OkStatus();
    if (absl::Status written = cluster.Fill(kRecentKeys); !written.ok()) return written;
    (cluster.nodes().*end)(node);
    const absl::Time begin = absl::Now();
    absl::Status status = cluster.nodes().Restart(node);
    if (status.ok()) status = AwaitGet(cluster, node);
    if (!status.ok()) return status;
    run_.results.Add(NameOf(cluster, result), absl::ToDoubleSeconds(absl::Now() - begin), "s");
    return cluster.AwaitHealth();
  }

  // Each attempt has a new connection, since gRPC would back off for a second on one that has failed.
  absl::Status AwaitGet(ComparedStore& cluster, size_t node) {
    const absl::Time deadline = absl::Now() + kServeTimeout;
    while (!run_.stop) {
      const absl::Status read = cluster.Connect(node)->Get(kRecentKeys.Draw(random_));
      if (read.ok()) return absl::OkStatus();
      if (absl::IsNotFound(read) || absl::Now() > deadline) {
        return absl::UnavailableError("a restarted node does not serve its keys: " + read.ToString());
      }
      absl::SleepFor(absl::Milliseconds(10));
    }
    return absl::CancelledError("interrupted");
  }

  const BenchRun& run_;
  const ComparedStores clusters_;
  std::string workload_;
  BenchKeys keys_ = {BigKey, 0, 0};  // those that the clusters have
  Random random_{1};
};

}  // namespace

absl::Status MeasureStoreSizes(const BenchRun& run, const std::string& etcd) {
  absl::StatusOr<ComparedStores> clusters =
      StartStores(run, etcd, {.flags = {absl::StrCat("--memory=", kBudgetMib, "MiB")}});
  if (!clusters.ok()) return clusters.status();
  SizeBenchmark benchmark(run, *std::move(clusters));
  for (const StoreSize& size : kStoreSizes) {
    if (!run.config.Wants(absl::StrCat("kv3.", size.name))) continue;
    if (absl::Status status = benchmark.Measure(size); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace troupe
