#include "bench/cluster/production_benchmark.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/machine.h"
#include "bench/harness/node_process.h"
#include "bench/cluster/production_memory.h"
#include "bench/cluster/production_tls.h"

namespace troupe {

absl::StatusOr<Report> RunProductionBenchmark(const BenchConfig& config, const std::atomic<bool>& stop) {
  for (const std::string& name : config.only) {
    if (name == "tls" || name == "memory") continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--only: no such part: ", absl::Utf8SafeCEscape(name), "; there is: tls memory"));
  }
  ScaleResults results("production.");
  for (const auto& [name, measure] : {std::pair{"tls", &MeasureTls}, std::pair{"memory", &MeasureOverload}}) {
    if (!config.Wants(name)) continue;
    const absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
    if (!directory.ok()) return directory.status();
    absl::Status status = measure(config, (*directory)->path(), stop, results);
    if (stop) return absl::CancelledError("interrupted");
    (*directory)->KeepLogsOnFailure(status, results.errors());
    if (!status.ok()) return status;
  }
  return Report{.machine = DescribeMachine(),
                .runs = config.runs,
                .seconds = config.seconds,
                .figures = results.Figures(),
                .errors = results.errors()};
}

}  // namespace troupe
