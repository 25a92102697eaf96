#include "bench/actors/remote_benchmark.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "bench/harness/comparison.h"
#include "bench/harness/machine.h"
#include "bench/actors/remote_pair.h"

namespace troupe {
namespace {

using bench::RemoteSystem;

constexpr double kTargetRatio = 1.5;
constexpr double kMaxStallMib = 64;
constexpr double kStallSeconds = 3;
constexpr double kQuickSeconds = 0.05;
constexpr char kStallResult[] = "stall.mib";

struct RemoteResult {
  std::string name;  // as the senders print it
  std::string unit;
  Comparison values;

  std::string FullName() const { return "remote." + name; }
  std::string Workload() const { return name.substr(0, name.find('.')); }
  bool NamedBy(const std::string& only) const {
    return NamesFigure(only, Workload()) || NamesFigure(only, "remote." + Workload());
  }
};

absl::StatusOr<std::vector<RemoteResult>> SelectResults(const std::vector<std::string>& only) {
  std::vector<RemoteResult> results = {
      {"tell.per_s", "1/s", {.less_is_better = false, .must_ratio = kTargetRatio}},
      {"ask_64.per_s", "1/s", {.less_is_better = false, .must_ratio = kTargetRatio}},
      {"ask_1.p50_us", "us", {}},
      {"ask_1.p99_us", "us", {}},
      {kStallResult, "MiB", {.must = kMaxStallMib}},
  };
  for (const std::string& name : only) {
    if (std::ranges::none_of(results, [&](const RemoteResult& result) { return result.NamedBy(name); })) {
      return absl::InvalidArgumentError(
          absl::StrCat("--only: no such workload: ", name, "; there is: tell ask_64 ask_1 stall"));
    }
  }
  if (only.empty()) return results;
  std::erase_if(results, [&](const RemoteResult& result) {
    return std::ranges::none_of(only, [&](const std::string& name) { return result.NamedBy(name); });
  });
  return results;
}

// Runs one pair of processes: for the stall alone, or for all other results.
absl::Status MeasureSystem(const RemoteSystem& system, bool stall, double seconds, const std::atomic<bool>& stop,
                           std::vector<RemoteResult>& results) {
  std::vector<std::string> names;
  for (const RemoteResult& result : results) {
    if ((result.name == kStallResult) == stall) names.push_back(result.name);
  }
  if (names.empty()) return absl::OkStatus();
  const bool ours = system.threads == 0;
  const std::string suffix = ours ? "" : absl::StrCat(".", system.name, ".w", system.threads);
  ShowProgress(ours ? "Troupe" : absl::StrCat(system.version, "  threads: ", system.threads));
  const absl::StatusOr<std::map<std::string, double>> measured = RunRemotePair(system, names, seconds, stop);
  if (!measured.ok()) return measured.status();
  for (RemoteResult& result : results) {
    const auto found = measured->find(result.name);
    if (found == measured->end()) continue;
    std::vector<double>& runs = ours ? result.values.ours : result.values.peers[system.name][system.threads];
    runs.push_back(found->second);
    ShowRun(result.FullName() + suffix, runs.size(), runs.back(), result.unit);
  }
  return absl::OkStatus();
}

void AddResult(const RemoteResult& result, Report& report) {
  const Comparison& values = result.values;
  const Spread ours = SpreadOf(values.ours);
  report.figures.push_back({result.FullName(), ours, result.unit});
  Row row = {result.FullName(), WithSpread(ours)};
  for (const std::string& peer : bench::RemotePeerNames()) {
    const bool measured = values.peers.contains(peer);
    if (measured) report.figures.push_back({result.FullName() + "." + peer, values.PeersBest(peer), result.unit});
    row.push_back(measured ? Grouped(values.PeersBest(peer).median) : "-");
  }
  const double ratio = values.Ratio();
  row.push_back(ratio > 0 ? absl::StrFormat("%.2f", ratio) : "-");
  if (values.must_ratio > 0 && ratio > 0) {
    report.figures.push_back({"remote." + result.Workload() + ".ratio", SpreadOf({ratio}), "x"});
    row.insert(row.end(), {absl::StrCat(">= ", values.must_ratio, " x"), ratio >= values.must_ratio ? "yes" : "NO"});
  } else if (values.must > 0) {
    row.insert(row.end(), {absl::StrCat("<= ", values.must), values.holds() ? "yes" : "NO"});
  }
  report.table.push_back(row);
}

// JSON has no notes, so there the versions follow the machine.
void DescribePeers(const std::vector<RemoteSystem>& peers, bool json, Report& report) {
  std::set<std::string> versions;
  std::vector<std::string> missing = bench::RemotePeerNames();
  for (const RemoteSystem& peer : peers) {
    versions.insert(peer.version);
    std::erase(missing, peer.name);
  }
  if (!versions.empty()) {
    report.notes.push_back("compared with " + absl::StrJoin(versions, ", "));
    if (json) absl::StrAppend(&report.machine, "; ", report.notes.back());
  }
  if (!missing.empty()) {
    report.notes.push_back(absl::StrCat("not compared with ", absl::StrJoin(missing, ", "),
                                        ": ./run bench remote --install-peers builds the peers"));
  }
}

}  // namespace

absl::StatusOr<Report> RunRemoteBenchmark(const BenchConfig& config, const std::atomic<bool>& stop) {
  absl::StatusOr<std::vector<RemoteResult>> results = SelectResults(config.only);
  if (!results.ok()) return results.status();
  const double seconds = config.quick ? kQuickSeconds : absl::ToDoubleSeconds(config.seconds) / 4;
  Report report{
      .machine = DescribeMachine(), .runs = config.quick ? 1 : config.runs, .seconds = absl::Seconds(seconds)};
  const RemoteSystem troupe = bench::TroupeRemoteSystem();
  std::vector<RemoteSystem> peers;
  if (!config.peers.empty()) peers = bench::RemotePeersIn(config.peers);
  std::vector<RemoteSystem> systems = {troupe};
  systems.insert(systems.end(), peers.begin(), peers.end());
  const absl::Cleanup clear_progress = [] { ShowProgress(""); };
  for (int run = 0; run < report.runs; ++run) {
    for (const RemoteSystem& system : systems) {
      absl::Status status = MeasureSystem(system, /*stall=*/false, seconds, stop, *results);
      if (!status.ok()) return status;
    }
  }
  // The stall gets new processes, whose allocators have no free memory left over from other workloads.
  absl::Status status =
      MeasureSystem(troupe, /*stall=*/true, config.quick ? kQuickSeconds : kStallSeconds, stop, *results);
  if (!status.ok()) return status;

  Row headings = {"result", "ours"};
  for (const std::string& peer : bench::RemotePeerNames()) headings.push_back(peer);
  headings.insert(headings.end(), {"ratio", "must reach", "holds"});
  report.table.push_back(headings);
  for (const RemoteResult& result : *results) AddResult(result, report);
  if (config.quick) report.notes.emplace_back("quick: too short for the results to mean anything");
  if (!config.quick || !peers.empty()) DescribePeers(peers, config.json, report);
  return report;
}

}  // namespace troupe
