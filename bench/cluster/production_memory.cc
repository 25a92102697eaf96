#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "bench/cluster/benchmarks.h"
#include "bench/cluster/checked_load.h"
#include "bench/cluster/raw_load.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr double kOverload = 3;

struct OverloadCase {
  const char* name;
  RawWorkload workload;
  uint64_t in_flight;  // to find the capacity: close to what the nodes admit
};

// The large values are twice the block cache, and come first, so that it is full from the start.
std::vector<OverloadCase> OverloadCases(bool quick) {
  const size_t large = quick ? 8 : 128, small = quick ? 1000 : 100'000;
  return {{"large.sessions", {.sessions = true, .value_bytes = kMaxValueBytes, .keys = large}, 24},
          {"large.unary", {.sessions = false, .value_bytes = kMaxValueBytes, .keys = large}, 24},
          {"small.sessions", {.sessions = true, .value_bytes = 100, .keys = small}, 8192},
          {"small.unary", {.sessions = false, .value_bytes = 100, .keys = small}, 1024}};
}

absl::Status CreateKeys(const TroupeCluster& cluster, const RawWorkload& workload, const std::atomic<bool>& stop) {
  Random random(1);
  std::string value(workload.value_bytes, '\0');
  for (char& byte : value) byte = static_cast<char>(random.Below(256));
  const size_t batch = std::clamp<size_t>(kMaxValueBytes / value.size(), 1, kMaxBatchKeys);
  Client client(cluster.endpoints());
  const auto write_of = [&](size_t key) { return KvApi::Write{workload.Key(key), value}; };
  return BulkWrite{workload.keys, batch, /*in_flight=*/1, write_of}.Run(client, stop);
}

absl::Status Overload(TroupeCluster& cluster, const OverloadCase& test, absl::Duration seconds,
                      const std::atomic<bool>& stop, Results& results) {
  const std::string name = absl::StrCat("memory.", test.name);
  const RawRates closed = RunRawLoad(cluster.endpoints(), test.workload, {.in_flight = test.in_flight}, seconds, stop);
  const double capacity = closed.served_per_s;
  if (capacity == 0) {
    return absl::UnavailableError(absl::StrCat(name, ": the cluster served no request; ", closed.first_failure));
  }
  const RawRates rates =
      RunRawLoad(cluster.endpoints(), test.workload, {.per_second = kOverload * capacity}, 3 * seconds, stop);
  results.Add(name + ".capacity.per_s", capacity, "ops/s");
  results.Add(name + ".sent.ratio", rates.sent_per_s / capacity, "1");
  results.Add(name + ".served.ratio", rates.served_per_s / capacity, "1");
  results.Add(name + ".peak_so_far_mib", cluster.Max(PeakResidentMib), "MiB");
  return cluster.CheckRuns();
}

// Reads of all shards wait until the cluster has worked off its backlog.
absl::Status AwaitRecovery(CheckedLoad& checked, const OverloadCase& test, Results& results) {
  const absl::Time start = absl::Now();
  const absl::StatusOr<uint64_t> wrong_keys = checked.CountWrongKeys();
  if (!wrong_keys.ok()) return wrong_keys.status();
  results.AddErrors(*wrong_keys);
  results.Add(absl::StrCat("memory.", test.name, ".recovery.s"), absl::ToDoubleSeconds(absl::Now() - start), "s");
  return absl::OkStatus();
}

}  // namespace

absl::Status MeasureOverload(const BenchRun& run) {
  TroupeCluster cluster(run, {.flags = {"--memory=512MiB"}});
  if (absl::Status started = cluster.StartBalanced(); !started.ok()) return started;
  CheckedLoad checked(cluster.endpoints(), /*keys=*/1000, /*value_bytes=*/100, run.stop);
  if (absl::Status filled = checked.Fill(); !filled.ok()) return filled;
  for (const OverloadCase& test : OverloadCases(run.config.quick)) {
    // The unary case that follows uses the same keys.
    absl::Status status = test.workload.sessions ? CreateKeys(cluster, test.workload, run.stop) : absl::OkStatus();
    if (status.ok()) status = Overload(cluster, test, run.config.seconds, run.stop, run.results);
    if (status.ok()) status = AwaitRecovery(checked, test, run.results);
    if (!status.ok()) return status;
  }
  const LoadResult after = checked.RunClosedLoop(/*callers=*/64, run.config.seconds);
  const absl::StatusOr<uint64_t> wrong_keys = checked.CountWrongKeys();
  if (!wrong_keys.ok()) return wrong_keys.status();
  run.results.Add("memory.peak_mib", cluster.Max(PeakResidentMib), "MiB");
  run.results.Add("memory.after.per_s", static_cast<double>(after.latency.count()) / after.seconds, "ops/s");
  run.results.Add("memory.after.failed_requests", static_cast<double>(after.failed), "1");
  run.results.Add("memory.after.wrong_keys", static_cast<double>(*wrong_keys), "1");
  run.results.AddErrors(after.failed + *wrong_keys);
  return cluster.CheckRuns();
}

}  // namespace troupe
