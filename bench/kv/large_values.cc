// Gets and sets of 10 kB, in a store that fits into the nodes' caches and in one that does not.
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/harness/http_get.h"
#include "bench/harness/machine.h"
#include "bench/kv/cluster_benchmark.h"
#include "bench/kv/store.h"
#include "server/config/node_config.h"

namespace troupe {
namespace {

constexpr size_t kLargeValueBytes = 10'000;
constexpr int kCallersOfLargeValues = 64;
constexpr double kBytesPerMib = 1 << 20;

constexpr uint64_t kCachedBytes = 100'000'000;
constexpr uint64_t kUncachedBytes = 3 * NodeConfig::kMinMemory;
constexpr uint64_t kQuickBytes = 2'000'000;

BenchKeys LargeValues(const BenchRun& run, uint64_t bytes) {
  return {BigKey, 0, (run.config.quick ? kQuickBytes : bytes) / kLargeValueBytes, kLargeValueBytes};
}

absl::Status FillStores(const BenchRun& run, const ComparedStores& stores, const std::string& workload,
                        const BenchKeys& keys) {
  run.results.Add("kv3." + workload + ".data_mib", static_cast<double>(keys.end * keys.value_bytes) / kBytesPerMib,
                  "MiB");
  return UseInTurns(run, stores, 1, [&](ComparedStore& store, size_t) {
    const SteadyTime begin = SteadyNow();
    absl::Status filled = store.Fill(keys);
    if (filled.ok())
      run.results.Add(store.name() + "." + workload + ".fill_s", SecondsBetween(begin, SteadyNow()), "s");
    return filled;
  });
}

// One run each of WORKLOAD.get and WORKLOAD.set.
absl::Status MeasureGetsAndSets(const BenchRun& run, const ComparedStores& stores, const std::string& workload,
                                const BenchKeys& keys) {
  for (const CallKind kind : {CallKind::kGet, CallKind::kSet}) {
    const std::string name = workload + (kind == CallKind::kGet ? ".get" : ".set");
    if (!run.config.Wants("kv3." + name)) continue;
    if (absl::Status done = MeasureStores(run, stores, name, {kind, kCallersOfLargeValues, keys}); !done.ok())
      return done;
  }
  return absl::OkStatus();
}

// What compactions of the state stores have written on all nodes. It is 0 for etcd, whose B-tree has none.
absl::StatusOr<double> CompactedMib(ComparedStore& store) {
  const std::string metric = R"(troupe_rocksdb_compaction_bytes_written_total{store="state"} )";
  double total = 0;
  for (size_t node = 0; store.name() == "kv3" && node < store.nodes().size(); ++node) {
    const auto over = [deadline = absl::Now() + absl::Seconds(10)] { return absl::Now() > deadline; };
    const std::string page = bench::HttpGet(store.nodes().process(node).http_address(), "/metrics", over);
    const size_t found = page.find(metric), value = found + metric.size();
    double bytes = 0;
    if (found == std::string::npos || !absl::SimpleAtod(page.substr(value, page.find('\n', value) - value), &bytes)) {
      return absl::UnavailableError("a node does not report " + metric);
    }
    total += bytes;
  }
  return total / kBytesPerMib;
}

// One run of beyond_memory.compacting: sets keep compactions going, while one more caller reads.
absl::Status MeasureDuringCompaction(const BenchRun& run, ComparedStore& store, const BenchKeys& keys) {
  const std::string name = store.name() + ".beyond_memory.compacting";
  const absl::StatusOr<double> before = CompactedMib(store);
  if (!before.ok()) return before.status();
  LoadResult sets;
  std::thread writers([&] { sets = store.Run({CallKind::kSet, kCallersOfLargeValues, keys}, run.config.seconds); });
  const absl::StatusOr<LoadResult> gets = store.GetFromLeaders(keys, run.config.seconds, run.stop);
  writers.join();
  if (!gets.ok()) return gets.status();
  const absl::StatusOr<double> after = CompactedMib(store);
  if (!after.ok()) return after.status();
  run.results.AddLoad(name + ".set", sets, "ops/s", 1);
  run.results.AddLoad(name + ".get", *gets, "ops/s", 1);
  if (store.name() == "kv3") run.results.Add(name + ".compacted_mib", *after - *before, "MiB");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureLargeValues(const BenchRun& run, const std::string& etcd) {
  const absl::StatusOr<ComparedStores> stores = StartStores(run, etcd);
  if (!stores.ok()) return stores.status();
  const BenchKeys keys = LargeValues(run, kCachedBytes);
  if (absl::Status filled = FillStores(run, *stores, "values_10kb", keys); !filled.ok()) return filled;
  for (const char* name : {"values_10kb.get", "values_10kb.set"}) CompareWithEtcd(run, name, "per_s");
  absl::Status status;
  for (int i = 0; i < run.config.runs && status.ok(); ++i) {
    status = MeasureGetsAndSets(run, *stores, "values_10kb", keys);
  }
  return status;
}

absl::Status MeasureBeyondMemory(const BenchRun& run, const std::string& etcd) {
  constexpr uint64_t kBudget = NodeConfig::kMinMemory >> 20;
  const absl::StatusOr<ComparedStores> stores =
      StartStores(run, etcd, {.flags = {absl::StrCat("--memory=", kBudget, "MiB")}});
  if (!stores.ok()) return stores.status();
  run.results.Add("kv3.beyond_memory.budget_mib", kBudget, "MiB");
  const BenchKeys keys = LargeValues(run, kUncachedBytes);
  if (absl::Status filled = FillStores(run, *stores, "beyond_memory", keys); !filled.ok()) return filled;
  for (const char* name : {"beyond_memory.get", "beyond_memory.set"}) CompareWithEtcd(run, name, "per_s");
  for (const char* name : {"beyond_memory.compacting.get", "beyond_memory.compacting.set"}) {
    CompareWithEtcd(run, name, "p99_ms");
  }
  absl::Status status;
  for (int i = 0; i < run.config.runs && status.ok(); ++i) {
    status = MeasureGetsAndSets(run, *stores, "beyond_memory", keys);
    if (!status.ok() || !run.config.Wants("kv3.beyond_memory.compacting")) continue;
    status = UseInTurns(run, *stores, 1,
                        [&](ComparedStore& store, size_t) { return MeasureDuringCompaction(run, store, keys); });
  }
  if (!status.ok()) return status;
  for (const auto& store : *stores) {
    run.results.Add(store->name() + ".beyond_memory.peak_mib", store->nodes().Max(PeakResidentMib), "MiB");
  }
  return absl::OkStatus();
}

}  // namespace troupe
