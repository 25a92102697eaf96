#include "bench/cluster/scale_moves.h"

#include <algorithm>
#include <functional>
#include <future>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/cluster/checked_load.h"
#include "bench/cluster/scale_cluster.h"

namespace troupe {
namespace {

constexpr int kReplicasPerShard = 3;
constexpr int kPeakCallers = 64;

// Runs `measure` on a new cluster of three nodes.
absl::Status WithCluster(const BenchConfig& config, const std::atomic<bool>& stop, const ScaleResults& results,
                         const std::function<absl::Status(ScaleCluster&)>& measure) {
  absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
  if (!directory.ok()) return directory.status();
  ScaleCluster cluster((*directory)->path(), config.quick ? 8 : 64, stop);
  const uint64_t earlier_errors = results.errors();
  absl::Status status = cluster.Start();
  if (status.ok()) status = measure(cluster);
  (*directory)->KeepLogsOnFailure(status, results.errors() - earlier_errors);
  return status;
}

absl::Status ReportWrongKeys(const std::string& prefix, CheckedLoad& load, ScaleResults& results) {
  const absl::StatusOr<uint64_t> wrong = load.CountWrongKeys();
  if (!wrong.ok()) return wrong.status();
  results.Add(prefix + ".wrong_keys", static_cast<double>(*wrong), "1");
  results.AddErrors(*wrong);
  return absl::OkStatus();
}

// The differences between the nodes with the most and the fewest replicas, and leaders.
void ReportSpread(const std::string& prefix, const cluster::v1::Placement& placement, ScaleResults& results) {
  std::vector<double> replicas;
  std::vector<double> leaders;
  for (const cluster::v1::NodePlacement& node : placement.nodes()) {
    if (node.state() == cluster::v1::NODE_PLACEMENT_STATE_REMOVED) continue;
    replicas.push_back(node.replicas());
    leaders.push_back(node.leaders());
  }
  results.Add(prefix + ".replica_spread", std::ranges::max(replicas) - std::ranges::min(replicas), "1");
  results.Add(prefix + ".leader_spread", std::ranges::max(leaders) - std::ranges::min(leaders), "1");
}

// The original nodes leave, so the cluster also loses its founder and the client two of its endpoints.
absl::Status GrowAndShrink(ScaleCluster& cluster, ScaleResults& results) {
  for (const int nodes : {4, 5}) {
    const absl::StatusOr<int> moves = cluster.AddNode();
    if (!moves.ok()) return moves.status();
    const int minimum = cluster.shards() * kReplicasPerShard / nodes;
    const std::string prefix = absl::StrCat("resize.to_", nodes);
    results.Add(prefix + ".moves", *moves, "1");
    results.Add(prefix + ".moves.ratio", static_cast<double>(*moves) / minimum, "x");
    ReportSpread(prefix, cluster.placement(), results);
  }
  for (const char* name : {"n1", "n2"}) {
    if (absl::Status left = cluster.Decommission(name); !left.ok()) return left;
  }
  ReportSpread("resize.to_3", cluster.placement(), results);
  return absl::OkStatus();
}

double PercentileMs(const LoadResult& load, double percent) {
  return static_cast<double>(load.latency.Percentile(percent)) / 1e6;
}

absl::Status ResizeUnderLoad(const BenchConfig& config, const std::atomic<bool>& stop, ScaleCluster& cluster,
                             ScaleResults& results) {
  CheckedLoad load(cluster.endpoints(), config.quick ? 2'000 : 100'000, /*value_bytes=*/100, stop);
  if (absl::Status filled = load.Fill(); !filled.ok()) return filled;
  const absl::Duration unit = config.quick ? absl::Milliseconds(50) : config.seconds;
  const LoadResult peak = load.RunClosedLoop(kPeakCallers, 2 * unit);
  const double peak_rate = FiguresOf(peak, 0).ops_per_s;
  results.Add("resize.peak.per_s", peak_rate, "1/s");

  // The smoke test must pass on a busy machine, where the peak says little about the next second.
  const double rate = config.quick ? 200 : peak_rate / 2;
  std::atomic<bool> resized = false;
  const LoadResult quiet = load.RunOpenLoop(rate, 5 * unit, resized);
  std::future<LoadResult> background =
      std::async(std::launch::async, [&] { return load.RunOpenLoop(rate, absl::InfiniteDuration(), resized); });
  absl::Status status = GrowAndShrink(cluster, results);
  resized = true;
  const LoadResult moving = background.get();
  if (!status.ok()) return status;

  results.Add("resize.s", moving.seconds, "s");
  results.Add("resize.quiet.p99_ms", PercentileMs(quiet, 99), "ms");
  results.Add("resize.moving.p99_ms", PercentileMs(moving, 99), "ms");
  results.Add("resize.moving.max_ms", PercentileMs(moving, 100), "ms");
  results.Add("resize.p99.ratio", PercentileMs(moving, 99) / std::max(PercentileMs(quiet, 99), 1e-6), "x");
  uint64_t failed = 0;
  for (const LoadResult* phase : {&peak, &quiet, &moving}) {
    failed += phase->failed;
    if (phase->failed > 0)
      std::cerr << phase->failed << " requests failed, the first with " << phase->first_failure << "\n";
  }
  results.Add("resize.failed_requests", static_cast<double>(failed), "1");
  results.AddErrors(failed);
  return ReportWrongKeys("resize", load, results);
}

struct RebalanceCost {
  double seconds = 0;
  double peak_mib = 0;    // the largest resident memory of a node
  double growth_mib = 0;  // the most that a node's memory grew
};

absl::Status RebalanceKilobyteKeys(size_t keys, const std::string& prefix, const std::atomic<bool>& stop,
                                   ScaleCluster& cluster, RebalanceCost& cost, ScaleResults& results) {
  CheckedLoad load(cluster.endpoints(), keys, /*value_bytes=*/1000, stop);
  if (absl::Status filled = load.Fill(); !filled.ok()) return filled;
  const absl::Time start = absl::Now();
  if (const absl::StatusOr<int> moves = cluster.AddNode(); !moves.ok()) return moves.status();
  cost.seconds = absl::ToDoubleSeconds(cluster.replicas_placed() - start);
  for (const auto& [name, memory] : cluster.memory()) {
    cost.peak_mib = std::max(cost.peak_mib, memory.peak_mib);
    cost.growth_mib = std::max(cost.growth_mib, memory.peak_mib - memory.first_mib);
  }
  results.Add(prefix + ".s", cost.seconds, "s");
  results.Add(prefix + ".peak_mib", cost.peak_mib, "MiB");
  results.Add(prefix + ".growth_mib", cost.growth_mib, "MiB");
  return ReportWrongKeys(prefix, load, results);
}

}  // namespace

absl::Status MeasureResize(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results) {
  return WithCluster(config, stop, results,
                     [&](ScaleCluster& cluster) { return ResizeUnderLoad(config, stop, cluster, results); });
}

absl::Status MeasureDataSizes(const BenchConfig& config, const std::atomic<bool>& stop, ScaleResults& results) {
  const auto measure = [&](size_t keys, const std::string& prefix, RebalanceCost& cost) {
    return WithCluster(config, stop, results, [&](ScaleCluster& cluster) {
      return RebalanceKilobyteKeys(keys, prefix, stop, cluster, cost, results);
    });
  };
  const size_t keys = config.quick ? 200 : 20'000;
  RebalanceCost small;
  RebalanceCost large;
  if (absl::Status status = measure(keys, "data.small", small); !status.ok()) return status;
  if (absl::Status status = measure(10 * keys, "data.large", large); !status.ok()) return status;
  results.Add("data.time.ratio", large.seconds / small.seconds, "x");
  results.Add("data.extra_peak_mib", large.peak_mib - small.peak_mib, "MiB");
  results.Add("data.extra_growth_mib", large.growth_mib - small.growth_mib, "MiB");
  return absl::OkStatus();
}

}  // namespace troupe
