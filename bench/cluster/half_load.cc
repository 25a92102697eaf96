#include "bench/cluster/half_load.h"

#include <algorithm>
#include <future>
#include <iostream>

namespace troupe {

absl::StatusOr<double> MeasureAtHalfLoad(const BenchRun& run, const std::vector<std::string>& endpoints,
                                         const HalfLoadCase& measured, const std::function<absl::Status()>& change) {
  constexpr int kPeakCallers = 64;
  const std::string& prefix = measured.prefix;
  CheckedLoad load(endpoints, measured.keys, /*value_bytes=*/100, run.stop);
  if (absl::Status filled = load.Fill(); !filled.ok()) return filled;
  const absl::Duration unit = run.config.quick ? absl::Milliseconds(50) : run.config.seconds;
  const LoadResult peak = load.RunClosedLoop(kPeakCallers, 2 * unit);
  const double peak_rate = FiguresOf(peak, 0).ops_per_s;
  run.results.Add(prefix + ".peak.per_s", peak_rate, "1/s");

  // The smoke test must pass on a busy machine, where the peak says little about the next second.
  const double rate = run.config.quick ? 200 : (measured.peak_rate > 0 ? measured.peak_rate : peak_rate) / 2;
  std::atomic<bool> changed = false;
  const LoadResult quiet = load.RunOpenLoop(rate, 5 * unit, changed);
  std::future<LoadResult> background =
      std::async(std::launch::async, [&] { return load.RunOpenLoop(rate, absl::InfiniteDuration(), changed); });
  absl::Status status = change();
  changed = true;
  const LoadResult changing = background.get();
  if (!status.ok()) return status;

  run.results.Add(prefix + ".s", changing.seconds, "s");
  run.results.Add(prefix + ".quiet.p99_ms", PercentileMs(quiet.latency, 99), "ms");
  run.results.Add(prefix + "." + measured.phase + ".p99_ms", PercentileMs(changing.latency, 99), "ms");
  run.results.Add(prefix + "." + measured.phase + ".max_ms", PercentileMs(changing.latency, 100), "ms");
  run.results.Add(prefix + ".p99.ratio",
                  PercentileMs(changing.latency, 99) / std::max(PercentileMs(quiet.latency, 99), 1e-6), "x");
  uint64_t failed = 0;
  for (const LoadResult* phase : {&peak, &quiet, &changing}) {
    failed += phase->failed;
    if (phase->failed > 0)
      std::cerr << phase->failed << " requests failed, the first with " << phase->first_failure << "\n";
  }
  run.results.Add(prefix + ".failed_requests", static_cast<double>(failed), "1");
  run.results.AddErrors(failed);
  if (absl::Status checked = ReportWrongKeys(prefix, load, run.results); !checked.ok()) return checked;
  return changing.seconds;
}

absl::Status ReportWrongKeys(const std::string& prefix, CheckedLoad& load, Results& results) {
  const absl::StatusOr<uint64_t> wrong = load.CountWrongKeys();
  if (!wrong.ok()) return wrong.status();
  results.Add(prefix + ".wrong_keys", static_cast<double>(*wrong), "1");
  results.AddErrors(*wrong);
  return absl::OkStatus();
}

}  // namespace troupe
