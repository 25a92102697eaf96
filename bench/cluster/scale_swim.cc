#include <algorithm>
#include <array>
#include <future>

#include "absl/strings/str_cat.h"
#include "bench/cluster/benchmarks.h"
#include "bench/cluster/swim_simulation.h"

namespace troupe {
namespace {

constexpr size_t kSampledCores = 10;

void ReportSwim(const SwimScenario& scenario, const SwimOutcome& outcome, Results& results) {
  const std::string prefix =
      absl::StrCat("swim.", scenario.members, scenario.real_members < scenario.members ? ".model" : "");
  const double member_hours = static_cast<double>(scenario.members) * absl::ToDoubleHours(scenario.lossy_time);
  results.Add(prefix + ".idle.messages_per_s", outcome.idle_messages_per_s, "1/s");
  results.Add(prefix + ".idle.bytes_per_s", outcome.idle_bytes_per_s, "B/s");
  results.Add(prefix + ".detection.p50_s", outcome.detection_s.median, "s");
  results.Add(prefix + ".detection.max_s", outcome.detection_s.max, "s");
  results.Add(prefix + ".undetected", static_cast<double>(outcome.undetected), "1");
  results.Add(prefix + ".false_suspicions.per_member_hour", static_cast<double>(outcome.refutations) / member_hours,
              "1/h");
  results.Add(prefix + ".false_deaths", static_cast<double>(outcome.false_deaths), "1");
}

}  // namespace

absl::Status MeasureSwim(const BenchRun& run) {
  const std::array<size_t, 3> sizes =
      run.config.quick ? std::array<size_t, 3>{20, 50, 200} : std::array<size_t, 3>{100, 1'000, 10'000};
  const absl::Duration time = run.config.quick ? absl::Seconds(60) : 30 * run.config.seconds;
  // False suspicions are rare in the smallest cluster, which therefore runs longer; real cores make the middle one the
  // slowest to simulate. These two run both ways, to validate the model.
  const std::array<SwimScenario, 4> smaller = {{{sizes[0], sizes[0], 10 * time},
                                                {sizes[0], kSampledCores, 10 * time},
                                                {sizes[1], sizes[1], time / 2},
                                                {sizes[1], kSampledCores, time / 2}}};
  const SwimScenario largest{sizes[2], kSampledCores, time};
  std::future<SwimOutcome> background = std::async(std::launch::async, [&] { return SimulateSwim(largest, run.stop); });
  std::vector<double> messages;
  std::vector<double> bytes;
  const auto report = [&](const SwimScenario& scenario, const SwimOutcome& outcome) {
    if (run.stop) return;
    ReportSwim(scenario, outcome, run.results);
    if (scenario.real_members < scenario.members && &scenario != &largest) return;
    messages.push_back(outcome.idle_messages_per_s);
    bytes.push_back(outcome.idle_bytes_per_s);
  };
  for (const SwimScenario& scenario : smaller) report(scenario, SimulateSwim(scenario, run.stop));
  report(largest, background.get());
  if (run.stop) return absl::CancelledError("interrupted");
  run.results.Add("swim.idle.messages.ratio", std::ranges::max(messages) / std::ranges::min(messages), "x");
  run.results.Add("swim.idle.bytes.ratio", std::ranges::max(bytes) / std::ranges::min(bytes), "x");
  return absl::OkStatus();
}

}  // namespace troupe
