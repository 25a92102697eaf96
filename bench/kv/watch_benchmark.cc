#include "bench/kv/watch_benchmark.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/kv/watch_load.h"

namespace troupe {
namespace {

// The backlog lets both stores put many events into one message.
constexpr DeliveryLoad kFanOut = {.watchers = 1000, .writers = 64, .backlog = 1000};
constexpr size_t kIdleWatchers = 10'000;
constexpr int kCallersBesideWatchers = 64;
// Turns are short, so that both clusters see the same noise, and no watch times out while its cluster is frozen.
constexpr absl::Duration kLongestTurn = absl::Milliseconds(500);
constexpr absl::Duration kWarmUpOfTurn = absl::Milliseconds(250);

// The watcher is on each node for a third of the time, so it is on the leader for a third of the writes in both stores.
absl::StatusOr<LoadResult> TimeSingleEvents(ComparedCluster& cluster, absl::Duration duration,
                                            const std::atomic<bool>& stop) {
  LoadResult all;
  for (size_t node = 0; node < ComparedCluster::kNodes; ++node) {
    const absl::StatusOr<LoadResult> part =
        DeliverEvents(cluster, {.first_node = node}, duration / ComparedCluster::kNodes, stop);
    if (!part.ok()) return part.status();
    all.latency.Add(part->latency);
    all.seconds += part->seconds;
  }
  return all;
}

absl::Status MeasureEventsOnce(ComparedCluster& cluster, const BenchConfig& config, const std::atomic<bool>& stop,
                               MeasuredRuns& runs) {
  absl::Status status;
  if (config.Wants("kv3.watch_latency")) {
    const auto load = [&](absl::Duration duration) { return TimeSingleEvents(cluster, duration, stop); };
    status = runs.Measure(cluster.name() + ".watch_latency", load, "events/s");
  }
  if (status.ok() && config.Wants("kv3.watch_1000")) {
    const auto load = [&](absl::Duration duration) { return DeliverEvents(cluster, kFanOut, duration, stop); };
    status = runs.Measure(cluster.name() + ".watch_1000", load, "events/s");
  }
  return status;
}

double ResidentMibOfAll(const ComparedCluster& cluster) {
  double sum = 0;
  for (size_t node = 0; node < ComparedCluster::kNodes; ++node) sum += cluster.ResidentMib(node);
  return sum;
}

// One run of sets on two clusters of a store, in turns of the order ABBA.
absl::Status CompareSetsOnce(ComparedCluster& unwatched, ComparedCluster& watched, absl::Duration seconds,
                             MeasuredRuns& runs) {
  const std::string name = watched.name() + ".watch_idle";
  const int64_t turns = absl::Ceil(seconds, kLongestTurn) / kLongestTurn;
  std::array<double, 2> sets = {}, elapsed = {};
  for (int64_t turn = 0; turn < 2 * turns; ++turn) {
    const auto side = static_cast<size_t>((turn + 1) / 2 % 2);
    ComparedCluster& cluster = side == 0 ? unwatched : watched;
    absl::Status status = cluster.Use([&] {
      cluster.RunSets(kCallersBesideWatchers, kWarmUpOfTurn);
      const LoadResult result = cluster.RunSets(kCallersBesideWatchers, seconds / turns);
      runs.CountFailures(name, result);
      sets[side] += static_cast<double>(result.latency.count());
      elapsed[side] += result.seconds;
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
  }
  runs.Add(name + ".without.per_s", sets[0] / elapsed[0], "ops/s");
  runs.Add(name + ".with.per_s", sets[1] / elapsed[1], "ops/s");
  return absl::OkStatus();
}

absl::Status MeasureIdleWatchersOf(ComparedCluster& unwatched, ComparedCluster& watched, const BenchConfig& config,
                                   const std::atomic<bool>& stop, MeasuredRuns& runs) {
  const std::string name = watched.name() + ".watch_idle";
  runs.Compare(name + ".set_ratio", name + ".with.per_s", name + ".without.per_s");
  IdleWatchers watchers(stop);
  // Memory comes first: after writes, watchers could reuse what those have freed.
  absl::Status status = watched.Use([&] {
    const double before = ResidentMibOfAll(watched);
    absl::Status opened = watchers.Open(watched, kIdleWatchers);
    if (opened.ok()) runs.Add(name + ".added_mib", std::max(0.0, ResidentMibOfAll(watched) - before), "MiB");
    return opened;
  });
  for (int run = 0; run < config.runs && status.ok(); ++run) {
    status = CompareSetsOnce(unwatched, watched, config.seconds, runs);
  }
  if (status.ok()) status = watched.Use([&] { return watchers.Close(); });
  return status;
}

}  // namespace

absl::Status MeasureWatchEvents(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                MeasuredRuns& runs) {
  const absl::StatusOr<std::vector<ComparedCluster*>> clusters = launcher.StartEach();
  if (!clusters.ok()) return clusters.status();
  runs.CompareWithEtcd("watch_latency", "p99_ms");
  runs.CompareWithEtcd("watch_1000", "per_s");
  for (int run = 0; run < config.runs; ++run) {
    for (ComparedCluster* cluster : *clusters) {
      absl::Status status = cluster->Use([&] { return MeasureEventsOnce(*cluster, config, stop, runs); });
      if (!status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

absl::Status MeasureIdleWatchers(ClusterLauncher& launcher, const BenchConfig& config, const std::atomic<bool>& stop,
                                 MeasuredRuns& runs) {
  const absl::StatusOr<std::vector<ComparedCluster*>> unwatched = launcher.StartEach();
  if (!unwatched.ok()) return unwatched.status();
  const absl::StatusOr<std::vector<ComparedCluster*>> watched = launcher.StartEach();
  absl::Status status = watched.status();
  for (size_t store = 0; store < unwatched->size() && status.ok(); ++store) {
    status = MeasureIdleWatchersOf(*(*unwatched)[store], *(*watched)[store], config, stop, runs);
  }
  return stop ? absl::CancelledError("interrupted") : status;
}

}  // namespace troupe
