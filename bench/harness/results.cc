#include "bench/harness/results.h"

#include <algorithm>
#include <iostream>

#include "absl/strings/str_cat.h"

namespace troupe {

Spread Series::PeersBest(const std::string& peer) const {
  Spread best;
  auto found = peers.find(peer);
  if (found == peers.end()) return best;
  for (const auto& [threads, values] : found->second) {
    const Spread spread = SpreadOf(values);
    if (best.median == 0 || Better(spread.median, best.median)) best = spread;
  }
  return best;
}

bool Series::MayBeBest(const std::string& peer, int threads) const {
  auto found = peers.find(peer);
  if (found == peers.end() || found->second.count(threads) == 0) return true;
  const double median = SpreadOf(found->second.at(threads)).median;
  const double best = PeersBest(peer).median;
  return less_is_better ? median < 2 * best : 2 * median > best;
}

std::string Series::BestPeer() const {
  std::string best;
  for (const auto& [peer, by_threads] : peers) {
    if (best.empty() || Better(PeersBest(peer).median, PeersBest(best).median)) best = peer;
  }
  return best;
}

double Series::Ratio() const {
  const double best = PeersBest(BestPeer()).median;
  const double median = SpreadOf(runs).median;
  if (best == 0 || median == 0) return 0;
  return less_is_better ? best / median : median / best;
}

Series& Results::FindOrAdd(const std::string& name) {
  const auto found = std::ranges::find(series_, prefix_ + name, &Series::name);
  return found != series_.end() ? *found : series_.emplace_back(Series{.name = prefix_ + name});
}

const Series& Results::Of(const std::string& name) const {
  static const Series kNoRuns;
  const auto found = std::ranges::find(series_, prefix_ + name, &Series::name);
  return found != series_.end() ? *found : kNoRuns;
}

Series& Results::Record(const std::string& name, double value, const std::string& unit) {
  Series& series = FindOrAdd(name);
  series.unit = unit;
  series.runs.push_back(value);
  return series;
}

Series& Results::Add(const std::string& name, double value, const std::string& unit) {
  Series& series = Record(name, value, unit);
  ShowRun(series.name, series.runs.size(), value, unit == "1" ? "" : unit);
  return series;
}

void Results::AddLoad(const std::string& name, const LoadResult& load, const std::string& unit, double per_operation) {
  CountFailures(name, load);
  const RunFigures figures = FiguresOf(load, 0);
  ShowRun(prefix_ + name, Record(name + ".per_s", figures.ops_per_s * per_operation, unit).runs.size(), figures);
  Record(name + ".p50_ms", figures.p50_us / 1000, "ms");
  Record(name + ".p99_ms", figures.p99_us / 1000, "ms");
  Record(name + ".p999_ms", figures.p999_us / 1000, "ms");
}

void Results::AddPeer(const std::string& name, const std::string& peer, int threads, double value) {
  Series& series = FindOrAdd(name);
  std::vector<double>& runs = series.peers[peer][threads];
  runs.push_back(value);
  ShowRun(absl::StrCat(series.name, ".", peer, ".w", threads), runs.size(), value, series.unit);
}

void Results::Compare(const std::string& name, const std::string& dividend, const std::string& divisor) {
  if (std::ranges::count(quotients_, prefix_ + name, &Quotient::name) > 0) return;
  quotients_.push_back({prefix_ + name, dividend, divisor});
}

void Results::CountFailures(const std::string& name, const LoadResult& load) {
  AddErrors(load.failed);
  if (load.failed > 0) std::cerr << "error: " << prefix_ << name << ": " << load.first_failure << "\n";
}

void Results::Flush() {
  for (const Series& series : series_) {
    report_.Add(Figure{series.name, SpreadOf(series.runs), series.unit});
    for (const auto& [peer, by_threads] : series.peers) {
      report_.Add(Figure{absl::StrCat(series.name, ".", peer), series.PeersBest(peer), series.unit});
    }
  }
  for (const Quotient& quotient : quotients_) {
    const std::vector<double>& dividends = Of(quotient.dividend).runs;
    const std::vector<double>& divisors = Of(quotient.divisor).runs;
    std::vector<double> ratios;
    for (size_t run = 0; run < std::min(dividends.size(), divisors.size()); ++run) {
      // A run in which every call failed has no ratio.
      if (divisors[run] > 0) ratios.push_back(dividends[run] / divisors[run]);
    }
    const double divisor = SpreadOf(divisors).median;
    if (ratios.empty() || divisor == 0) continue;
    Spread spread = SpreadOf(std::move(ratios));
    spread.median = SpreadOf(dividends).median / divisor;
    report_.Add(Figure{quotient.name, spread, "x"});
  }
  series_.clear();
  quotients_.clear();
}

}  // namespace troupe
