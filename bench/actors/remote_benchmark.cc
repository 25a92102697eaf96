#include "bench/actors/remote_benchmark.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/actors/remote_pair.h"

namespace troupe {
namespace {

using bench::RemoteSystem;

constexpr double kStallSeconds = 3;
constexpr double kQuickSeconds = 0.05;
constexpr char kStallResult[] = "stall.mib";
constexpr char kTcpSuffix[] = ".tcp";  // of the results with --peer-transport=tcp

struct RemoteResult {
  std::string name;  // as the senders print it
  std::string unit;

  bool IsRate() const { return unit == "1/s"; }
  std::string Workload() const { return name.substr(0, name.find('.')); }
  bool NamedBy(const std::string& only) const {
    return NamesFigure(only, Workload()) || NamesFigure(only, "remote." + Workload());
  }
};

absl::StatusOr<std::vector<RemoteResult>> SelectResults(const std::vector<std::string>& only) {
  std::vector<RemoteResult> results = {
      {"tell.per_s", "1/s"},  {"ask_64.per_s", "1/s"}, {"ask_1.p50_us", "us"},
      {"ask_1.p99_us", "us"}, {kStallResult, "MiB"},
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
absl::Status MeasureSystem(const BenchRun& run, const RemoteSystem& system, bool stall, double seconds,
                           const std::vector<RemoteResult>& results) {
  std::vector<std::string> names;
  for (const RemoteResult& result : results) {
    if ((result.name == kStallResult) == stall) names.push_back(result.name);
  }
  if (names.empty()) return absl::OkStatus();
  const bool ours = system.threads == 0;
  ShowProgress(ours ? "Troupe over " + system.transport : absl::StrCat(system.version, "  threads: ", system.threads));
  const absl::StatusOr<std::map<std::string, double>> measured = RunRemotePair(system, names, seconds, run.stop);
  if (!measured.ok()) return measured.status();
  for (const RemoteResult& result : results) {
    const auto found = measured->find(result.name);
    if (found == measured->end()) continue;
    if (ours) {
      const std::string name = result.name + (system.transport == "tcp" ? kTcpSuffix : "");
      run.results.Add(name, found->second, result.unit).less_is_better = !result.IsRate();
    } else {
      run.results.AddPeer(result.name, system.name, system.threads, found->second);
    }
  }
  return absl::OkStatus();
}

// Also records a rate's ratio to the better peer.
Row Summarize(const RemoteResult& result, Results& results) {
  const Series& series = results.Of(result.name);
  const std::vector<double>& tcp = results.Of(result.name + kTcpSuffix).runs;
  Row row = {series.name, WithSpread(SpreadOf(series.runs)), tcp.empty() ? "-" : Grouped(SpreadOf(tcp).median)};
  for (const std::string& peer : bench::RemotePeerNames()) {
    row.push_back(series.peers.contains(peer) ? Grouped(series.PeersBest(peer).median) : "-");
  }
  const double ratio = series.Ratio();
  row.push_back(ratio > 0 ? absl::StrFormat("%.2f", ratio) : "-");
  if (result.IsRate() && ratio > 0) results.Record(result.Workload() + ".ratio", ratio, "x");
  return row;
}

}  // namespace

absl::Status RunRemoteBenchmark(const BenchRun& run) {
  const BenchConfig& config = run.config;
  const absl::StatusOr<std::vector<RemoteResult>> results = SelectResults(config.only);
  if (!results.ok()) return results.status();
  const double seconds = config.quick ? kQuickSeconds : absl::ToDoubleSeconds(config.seconds) / 4;
  Report& report = run.report.report();
  report.runs = config.quick ? 1 : config.runs;
  report.seconds = absl::Seconds(seconds);
  run.results.set_prefix("remote.");
  const RemoteSystem troupe = bench::TroupeRemoteSystem("grpc");
  std::vector<RemoteSystem> peers;
  if (!config.peers.empty()) peers = bench::RemotePeersIn(config.peers);
  std::vector<RemoteSystem> systems = {troupe, bench::TroupeRemoteSystem("tcp")};
  systems.insert(systems.end(), peers.begin(), peers.end());
  const absl::Cleanup clear_progress = [] { ShowProgress(""); };
  for (int i = 0; i < report.runs; ++i) {
    for (const RemoteSystem& system : systems) {
      absl::Status status = MeasureSystem(run, system, /*stall=*/false, seconds, *results);
      if (!status.ok()) return status;
    }
  }
  // The stall gets new processes, whose allocators have no free memory left over from other workloads.
  absl::Status status =
      MeasureSystem(run, troupe, /*stall=*/true, config.quick ? kQuickSeconds : kStallSeconds, *results);
  if (!status.ok()) return status;

  Row& headings = report.table.emplace_back(Row{"result", "ours", "over tcp"});
  for (const std::string& peer : bench::RemotePeerNames()) headings.push_back(peer);
  headings.emplace_back("ratio");
  for (const RemoteResult& result : *results) report.table.push_back(Summarize(result, run.results));
  if (config.quick) run.report.AddNote("quick: too short for the results to mean anything");
  if (!config.quick || !peers.empty()) {
    run.NamePeers(peers, bench::RemotePeerNames(), "./run bench remote --install-peers builds the peers");
  }
  return absl::OkStatus();
}

}  // namespace troupe
