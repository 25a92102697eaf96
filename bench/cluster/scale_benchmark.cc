#include "bench/cluster/scale_benchmark.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/machine.h"
#include "bench/cluster/scale_moves.h"
#include "bench/cluster/scale_planner.h"
#include "bench/cluster/scale_results.h"
#include "bench/cluster/scale_swim.h"

namespace troupe {
namespace {

struct ScalePart {
  std::string_view name;
  absl::Status (*measure)(const BenchConfig&, const std::atomic<bool>&, ScaleResults&);
};

constexpr std::array<ScalePart, 4> kScaleParts = {
    {{"resize", MeasureResize}, {"data", MeasureDataSizes}, {"planner", MeasurePlanner}, {"swim", MeasureSwim}}};

}  // namespace

absl::StatusOr<Report> RunScaleBenchmark(const BenchConfig& config, const std::atomic<bool>& stop) {
  for (const std::string& name : config.only) {
    if (std::ranges::count(kScaleParts, name, &ScalePart::name) > 0) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--only: no such part: ", absl::Utf8SafeCEscape(name), "; there is: resize data planner swim"));
  }
  ScaleResults results;
  for (const ScalePart& part : kScaleParts) {
    if (!config.Wants(part.name)) continue;
    for (int run = 0; run < config.runs; ++run) {
      absl::Status status = part.measure(config, stop, results);
      if (stop) return absl::CancelledError("interrupted");
      if (!status.ok()) return status;
    }
  }
  return Report{.machine = DescribeMachine(),
                .runs = config.runs,
                .seconds = config.seconds,
                .figures = results.Figures(),
                .errors = results.errors()};
}

}  // namespace troupe
