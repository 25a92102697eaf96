#include "bench/harness/bench_run.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>

#include "absl/strings/escaping.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "bench/harness/node_process.h"

namespace troupe {

absl::Status BenchRun::InNewDirectory(const Work& work) const {
  const absl::StatusOr<std::unique_ptr<ScratchDirectory>> scratch = ScratchDirectory::Make();
  if (!scratch.ok()) return scratch.status();
  const uint64_t earlier_errors = report.report().errors;
  absl::Status status = work({config, stop, report, results, (*scratch)->path()});
  ShowProgress("");
  if (stop) return absl::CancelledError("interrupted");
  (*scratch)->KeepLogsOnFailure(status, report.report().errors - earlier_errors);
  return status;
}

absl::Status BenchRun::MeasureParts(const std::string& suite, const std::vector<Part>& parts, int repeats) const {
  for (const std::string& name : config.only) {
    if (std::ranges::count(parts, name, &Part::name) > 0) continue;
    const auto append_name = [](std::string* names, const Part& part) { *names += part.name; };
    return absl::InvalidArgumentError(absl::StrCat("--only: no such part: ", absl::Utf8SafeCEscape(name),
                                                   "; there is: ", absl::StrJoin(parts, " ", append_name)));
  }
  results.set_prefix(suite + ".");
  for (const Part& part : parts) {
    for (int i = 0; i < repeats && config.Wants(part.name); ++i) {
      absl::Status status = InNewDirectory(part.measure);
      if (absl::IsCancelled(status)) return status;
      if (!status.ok()) return {status.code(), absl::StrCat(part.name, ": ", status.message())};
    }
  }
  return absl::OkStatus();
}

absl::Status BenchRun::MeasureLoad(const std::string& name, const ProcessCluster& nodes, const Load& load,
                                   const std::string& unit, double per_operation) const {
  absl::StatusOr<LoadResult> result = load(std::min(config.seconds, absl::Seconds(1)));
  const double nodes_before = nodes.Sum(CpuSeconds), client_before = CpuSeconds(getpid());
  if (result.ok()) result = load(config.seconds);
  if (stop) return absl::CancelledError("interrupted");
  if (!result.ok()) return result.status();
  const double node_seconds = nodes.Sum(CpuSeconds) - nodes_before,
               client_seconds = CpuSeconds(getpid()) - client_before;
  results.AddLoad(name, *result, unit, per_operation);
  if (const double operations = static_cast<double>(result->latency.count()) * per_operation; operations > 0) {
    results.Record(name + ".node_cpu_us", node_seconds / operations * 1e6, "us");
    results.Record(name + ".client_cpu_us", client_seconds / operations * 1e6, "us");
  }
  return absl::OkStatus();
}

absl::Status BenchRun::MeasureInStep(const ClusterLoad& ours, const ClusterLoad& baseline) const {
  LoadInStep({ours.load, baseline.load}, std::min(config.seconds / 4, absl::Seconds(1)), stop);
  const std::array before = {ours.nodes.Sum(CpuSeconds), baseline.nodes.Sum(CpuSeconds)};
  const std::vector<LoadResult> loads = LoadInStep({ours.load, baseline.load}, config.seconds, stop);
  if (stop) return absl::CancelledError("interrupted");
  std::array<double, 2> calls = {}, cpu_us = {};
  for (size_t i = 0; i < loads.size(); ++i) {
    const ClusterLoad& side = i == 0 ? ours : baseline;
    results.CountFailures(side.name, loads[i]);
    calls[i] = static_cast<double>(loads[i].latency.count());
    if (calls[i] == 0) return absl::UnavailableError(side.name + ": no call succeeded");
    cpu_us[i] = (side.nodes.Sum(CpuSeconds) - before[i]) / calls[i] * 1e6;
    results.Record(side.name + ".node_cpu_us", cpu_us[i], "us");
    results.Record(side.name + ".p50_ms", PercentileMs(loads[i].latency, 50), "ms");
  }
  results.Record(ours.name + ".calls_ratio", calls[0] / calls[1], "x");
  results.Add(ours.name + ".cpu_ratio", cpu_us[0] / cpu_us[1], "x");
  return absl::OkStatus();
}

}  // namespace troupe
