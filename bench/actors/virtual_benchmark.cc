#include "bench/actors/virtual_benchmark.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/harness/bench_flags.h"
#include "bench/harness/machine.h"
#include "bench/harness/node_process.h"
#include "bench/actors/virtual_asks.h"
#include "bench/actors/virtual_durable.h"
#include "bench/actors/virtual_run.h"

namespace troupe {
namespace {

struct VirtualPart {
  const char* name;
  absl::Status (*measure)(const bench::VirtualRun&);
  // The result that has a target.
  const char* result;
  double target;
  bool less_is_better;
};

constexpr std::array<VirtualPart, 5> kVirtualParts = {{
    {"ask", bench::MeasureAsks, "virtual.ask.ratio", 2, false},
    {"durable", bench::MeasureDurableWrites, "virtual.durable.kv_ratio", 0.6, false},
    {"hot", bench::MeasureHotActor, "virtual.hot.kv_ratio", 1, false},
    {"memory", bench::MeasureActorMemory, "virtual.memory.bytes", 1024, true},
    {"failover", bench::MeasureOwnerFailover, "virtual.failover.p99_s", 1.5, true},
}};

absl::Status CheckPartNames(const std::vector<std::string>& only) {
  std::vector<std::string> known;
  known.reserve(kVirtualParts.size());
  for (const VirtualPart& part : kVirtualParts) known.emplace_back(part.name);
  for (const std::string& name : only) {
    if (std::ranges::count(known, name) == 0) return bench::Unknown("part for --only", name, known);
  }
  return absl::OkStatus();
}

std::vector<Row> TableWithTargets(const std::vector<Figure>& figures) {
  std::vector<Row> table = {{"result", "value", "target", "holds"}};
  for (const Figure& figure : figures) {
    const Spread& spread = figure.spread;
    table.push_back({figure.name, spread.min == spread.max ? Grouped(spread.median) : WithSpread(spread)});
    for (const VirtualPart& part : kVirtualParts) {
      if (figure.name != part.result) continue;
      const bool holds = part.less_is_better ? spread.median <= part.target : spread.median >= part.target;
      table.back().push_back(absl::StrCat(part.less_is_better ? "<= " : ">= ", part.target));
      table.back().emplace_back(holds ? "yes" : "NO");
    }
  }
  return table;
}

}  // namespace

absl::StatusOr<Report> RunVirtualBenchmark(const BenchConfig& config, const std::atomic<bool>& stop) {
  if (absl::Status known = CheckPartNames(config.only); !known.ok()) return known;
  Report report{.machine = DescribeMachine(), .runs = config.runs, .seconds = config.seconds};
  ScaleResults results("virtual.");
  for (const VirtualPart& part : kVirtualParts) {
    if (!config.Wants(part.name)) continue;
    const absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
    if (!directory.ok()) return directory.status();
    const absl::Status status = part.measure({config, (*directory)->path(), stop, results, report.notes});
    ShowProgress("");
    if (stop) return absl::CancelledError("interrupted");
    (*directory)->KeepLogsOnFailure(status);
    if (!status.ok()) return absl::Status(status.code(), absl::StrCat(part.name, ": ", status.message()));
  }
  report.figures = results.Figures();
  report.table = TableWithTargets(report.figures);
  if (config.quick) report.notes.emplace_back("quick: too short for the results to mean anything");
  // JSON has no notes, so there they follow the machine.
  if (config.json) {
    for (const std::string& note : report.notes) absl::StrAppend(&report.machine, "; ", note);
  }
  return report;
}

}  // namespace troupe
