#include <algorithm>
#include <array>

#include "bench/harness/machine.h"
#include "bench/kv/cluster_benchmark.h"
#include "bench/kv/watch_load.h"

namespace troupe {
namespace {

constexpr size_t kIdleWatchers = 10'000;
constexpr int kCallersBesideWatchers = 64;
// Turns are short, so that both clusters see the same noise, and no watch times out while its cluster is frozen.
constexpr absl::Duration kLongestTurn = absl::Milliseconds(500);
constexpr absl::Duration kWarmUpOfTurn = absl::Milliseconds(250);

// The watcher is on each node for a third of the time, so it is on the leader for a third of the writes in both stores.
absl::StatusOr<LoadResult> TimeSingleEvents(ComparedStore& cluster, absl::Duration duration,
                                            const std::atomic<bool>& stop) {
  LoadResult all;
  for (size_t node = 0; node < ComparedStore::kNodes; ++node) {
    const absl::StatusOr<LoadResult> part =
        DeliverEvents(cluster, {.first_node = node}, duration / ComparedStore::kNodes, stop);
    if (!part.ok()) return part.status();
    all.Add(*part);
  }
  return all;
}

absl::Status MeasureEventsOnce(ComparedStore& cluster, const BenchRun& run) {
  absl::Status status;
  if (run.config.Wants("kv3.watch_latency")) {
    const auto load = [&](absl::Duration duration) { return TimeSingleEvents(cluster, duration, run.stop); };
    status = run.MeasureLoad(cluster.name() + ".watch_latency", cluster.nodes(), load, "events/s");
  }
  if (status.ok() && run.config.Wants("kv3.watch_1000")) {
    const auto load = [&](absl::Duration duration) { return DeliverEvents(cluster, kFanOut, duration, run.stop); };
    status = run.MeasureLoad(cluster.name() + ".watch_1000", cluster.nodes(), load, "events/s");
  }
  return status;
}

// One run of sets on two clusters of a store, in turns of the order ABBA.
absl::Status CompareSetsOnce(ComparedStore& unwatched, ComparedStore& watched, const BenchRun& run) {
  const absl::Duration seconds = run.config.seconds;
  const std::string name = watched.name() + ".watch_idle";
  const int64_t turns = absl::Ceil(seconds, kLongestTurn) / kLongestTurn;
  std::array<double, 2> sets = {}, elapsed = {};
  for (int64_t turn = 0; turn < 2 * turns; ++turn) {
    const auto side = static_cast<size_t>((turn + 1) / 2 % 2);
    ComparedStore& cluster = side == 0 ? unwatched : watched;
    absl::Status status = cluster.Use([&] {
      cluster.Run({CallKind::kSet, kCallersBesideWatchers}, kWarmUpOfTurn);
      const LoadResult result = cluster.Run({CallKind::kSet, kCallersBesideWatchers}, seconds / turns);
      run.results.CountFailures(name, result);
      sets[side] += static_cast<double>(result.latency.count());
      elapsed[side] += result.seconds;
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
  }
  run.results.Add(name + ".without.per_s", sets[0] / elapsed[0], "ops/s");
  run.results.Add(name + ".with.per_s", sets[1] / elapsed[1], "ops/s");
  return absl::OkStatus();
}

absl::Status MeasureIdleWatchersOf(ComparedStore& unwatched, ComparedStore& watched, const BenchRun& run) {
  const std::string name = watched.name() + ".watch_idle";
  run.results.Compare(name + ".set_ratio", name + ".with.per_s", name + ".without.per_s");
  IdleWatchers watchers(run.stop);
  // Memory comes first: after writes, watchers could reuse what those have freed.
  absl::Status status = watched.Use([&] {
    const double before = watched.nodes().Sum(ResidentMib);
    absl::Status opened = watchers.Open(watched, kIdleWatchers);
    if (!opened.ok()) return opened;
    run.results.Add(name + ".added_mib", std::max(0.0, watched.nodes().Sum(ResidentMib) - before), "MiB");
    return absl::OkStatus();
  });
  for (int i = 0; i < run.config.runs && status.ok(); ++i) {
    status = CompareSetsOnce(unwatched, watched, run);
  }
  if (status.ok()) status = watched.Use([&] { return watchers.Close(); });
  return status;
}

}  // namespace

absl::Status MeasureWatchEvents(const BenchRun& run, const std::string& etcd) {
  const absl::StatusOr<ComparedStores> clusters = StartStores(run, etcd);
  if (!clusters.ok()) return clusters.status();
  CompareWithEtcd(run, "watch_latency", "p99_ms");
  CompareWithEtcd(run, "watch_1000", "per_s");
  return UseInTurns(run, *clusters, run.config.runs,
                    [&](ComparedStore& cluster, size_t) { return MeasureEventsOnce(cluster, run); });
}

absl::Status MeasureIdleWatchers(const BenchRun& run, const std::string& etcd) {
  const absl::StatusOr<ComparedStores> unwatched = StartStores(run, etcd);
  if (!unwatched.ok()) return unwatched.status();
  const absl::StatusOr<ComparedStores> watched = StartStores(run, etcd, {.name_prefix = "w"});
  absl::Status status = watched.status();
  for (size_t store = 0; store < unwatched->size() && status.ok(); ++store) {
    status = MeasureIdleWatchersOf(*(*unwatched)[store], *(*watched)[store], run);
  }
  return status;
}

}  // namespace troupe
