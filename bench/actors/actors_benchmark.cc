#include "bench/actors/actors_benchmark.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "bench/actors/actors_harness.h"
#include "bench/actors/actors_peers.h"
#include "bench/harness/comparison.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

using bench::BenchSetting;
using bench::Peer;
using bench::Program;

struct Measured {
  explicit Measured(Program its_program)
      : program(std::move(its_program)),
        figures{.less_is_better = program.less_is_better,
                .must = program.must,
                .must_ratio = program.must_ratio,
                .most_of_one_worker = program.most_of_one_worker} {}

  Program program;
  Comparison figures;
  std::vector<double> watched_shares;  // how the figure is while the metrics are read, beside how it is otherwise
};

// The program of a figure: "actors.ping_pong" for "actors.ping_pong.ns".
std::string WithoutUnit(const std::string& name) { return name.substr(0, name.rfind('.')); }

absl::Status Measure(const BenchSetting& setting, bool watched, Measured& measured) {
  const Program& program = measured.program;
  ShowProgress(absl::StrCat(program.name, "  run ", measured.figures.ours.size() + 1));
  absl::StatusOr<double> ours = RunProgram(program, setting);
  if (!ours.ok()) return absl::InternalError(absl::StrCat(program.name, ": ", ours.status().message()));
  measured.figures.ours.push_back(*ours);
  ShowRun(program.name, measured.figures.ours.size(), *ours, program.unit);
  if (watched) {
    BenchSetting with_reader = setting;
    with_reader.watched = true;
    const absl::StatusOr<double> theirs = RunProgram(program, with_reader);
    if (!theirs.ok()) return theirs.status();
    measured.watched_shares.push_back(*theirs / *ours);
    return absl::OkStatus();
  }
  if (!program.one_worker) return absl::OkStatus();
  BenchSetting one_worker = setting;
  one_worker.workers = 1;
  ours = RunProgram(program, one_worker);
  if (!ours.ok()) return absl::InternalError(absl::StrCat(program.name, ", one worker: ", ours.status().message()));
  measured.figures.one_worker.push_back(*ours);
  ShowRun(program.name + ".w1", measured.figures.one_worker.size(), *ours, program.unit);
  return absl::OkStatus();
}

// Runs the peer's programs for the figures that need a process of their own, or for all others.
absl::Status MeasurePeer(const Peer& peer, double seconds, bool own_process, std::vector<Measured>& all) {
  std::vector<std::string> programs;
  for (const Measured& measured : all) {
    const std::string& name = measured.program.peers_name;
    if (measured.program.own_process != own_process || !measured.figures.MayBeBest(peer.name, peer.threads)) continue;
    if (std::find(peer.programs.begin(), peer.programs.end(), name) != peer.programs.end()) programs.push_back(name);
  }
  if (programs.empty()) return absl::OkStatus();
  ShowProgress(absl::StrCat(peer.version, "  threads: ", peer.threads));
  absl::StatusOr<std::map<std::string, double>> figures = RunPeer(peer, programs, seconds);
  if (!figures.ok()) return figures.status();
  for (Measured& measured : all) {
    auto figure = figures->find(measured.program.peers_name);
    if (figure == figures->end()) continue;
    std::vector<double>& runs = measured.figures.peers[peer.name][peer.threads];
    runs.push_back(figure->second);
    ShowRun(absl::StrCat(measured.program.name, ".", peer.name, ".w", peer.threads), runs.size(), runs.back(),
            measured.program.unit);
  }
  return absl::OkStatus();
}

absl::Status MeasurePeers(const std::vector<Peer>& peers, double seconds, bool own_process,
                          const std::atomic<bool>& stop, std::vector<Measured>& all) {
  for (const Peer& peer : peers) {
    const absl::Status status = stop ? absl::OkStatus() : MeasurePeer(peer, seconds, own_process, all);
    // Ctrl-C ends the peer's process, too.
    if (stop) return absl::CancelledError("interrupted");
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

std::string OrDash(const Spread& spread) { return spread.median == 0 ? "-" : Grouped(spread.median); }

Row RowOf(const Measured& measured) {
  const Program& program = measured.program;
  const std::string peer = measured.figures.BestPeer();
  Row row = {program.name, WithSpread(SpreadOf(measured.figures.ours)), OrDash(SpreadOf(measured.figures.one_worker)),
             OrDash(measured.figures.PeersBest(peer)), peer.empty() ? "-" : peer};
  const double ratio = measured.figures.Ratio();
  row.push_back(ratio == 0 ? "-" : absl::StrFormat("%.1f", ratio));
  if (program.must == 0) {
    row.insert(row.end(), {"", ""});
    return row;
  }
  std::string must = absl::StrCat(program.less_is_better ? "<= " : ">= ", Grouped(program.must));
  if (program.must_ratio > 0) absl::StrAppend(&must, " or ", program.must_ratio, " x");
  if (program.most_of_one_worker > 0) absl::StrAppend(&must, ", ", program.most_of_one_worker, " x 1 worker");
  row.insert(row.end(), {must, measured.figures.holds() ? "yes" : "NO"});
  return row;
}

void AddTo(const Measured& measured, Report& report) {
  const Program& program = measured.program;
  report.figures.push_back({program.name, SpreadOf(measured.figures.ours), program.unit});
  if (!measured.figures.one_worker.empty()) {
    report.figures.push_back({program.name + ".w1", SpreadOf(measured.figures.one_worker), program.unit});
  }
  for (const auto& [peer, by_threads] : measured.figures.peers) {
    report.figures.push_back({absl::StrCat(program.name, ".", peer), measured.figures.PeersBest(peer), program.unit});
  }
  if (!measured.watched_shares.empty()) {
    report.figures.push_back({WithoutUnit(program.name) + ".watched.share", SpreadOf(measured.watched_shares), "x"});
  }
  if (const double ratio = measured.figures.Ratio(); ratio > 0) {
    report.figures.push_back({WithoutUnit(program.name) + ".ratio", SpreadOf({ratio}), "x"});
  }
  report.table.push_back(RowOf(measured));
}

// Says with which peers ours are compared: below the table, or in JSON, which has no notes, beside the machine.
void NamePeers(const std::vector<Peer>& peers, bool json, Report& report) {
  std::set<std::string> versions;
  std::vector<std::string> missing = bench::PeerNames();
  for (const Peer& peer : peers) {
    versions.insert(peer.version);
    std::erase(missing, peer.name);
  }
  const std::string compared = versions.empty() ? "" : "compared with " + absl::StrJoin(versions, ", ");
  if (json && !compared.empty()) absl::StrAppend(&report.machine, "; ", compared);
  if (!compared.empty()) report.notes.push_back(compared);
  if (!missing.empty()) {
    report.notes.push_back(absl::StrCat("not compared with ", absl::StrJoin(missing, ", "), ": not installed"));
  }
}

// Fails with kInvalidArgument if config.only holds a text that names no figure.
absl::Status CheckOnly(const BenchConfig& config, const std::vector<std::string>& figures) {
  for (const std::string& name : config.only) {
    const bool found =
        std::any_of(figures.begin(), figures.end(), [&](const std::string& f) { return NamesFigure(name, f); });
    if (found) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--only: no such figure: ", name, "; there is: ", absl::StrJoin(figures, " ")));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Report> RunActorsBenchmark(const BenchConfig& config, const std::atomic<bool>& stop) {
  BenchSetting setting{.seconds = absl::ToDoubleSeconds(config.seconds) / 5, .quick = config.quick};
  if (config.quick) setting.seconds = 0.01;
  const int runs = config.quick ? 1 : config.runs;
  const absl::Cleanup clear_progress = [] { ShowProgress(""); };
  std::vector<Measured> all;
  std::vector<std::string> names;
  for (const auto& programs : {bench::FigurePrograms(), bench::SavinaPrograms(), bench::ServicePrograms()}) {
    for (const Program& program : programs) {
      names.push_back(program.name);
      if (config.Wants(program.name)) all.emplace_back(program);
    }
  }
  if (absl::Status known = CheckOnly(config, names); !known.ok()) return known;
  const std::vector<Peer> peers = config.peers.empty() ? std::vector<Peer>() : bench::PeersIn(config.peers);
  for (Measured& measured : all) {
    for (int run = 0; run < runs && measured.program.own_process; ++run) {
      if (stop) return absl::CancelledError("interrupted");
      if (absl::Status status = Measure(setting, config.watched, measured); !status.ok()) return status;
    }
  }
  absl::Status compared = MeasurePeers(peers, setting.seconds, /*own_process=*/true, stop, all);
  // Everything that other processes do while our programs run is foreign.
  std::vector<double> foreign;
  for (int run = 0; run < runs && compared.ok(); ++run) {
    ForeignCpu foreign_cpu({});
    for (Measured& measured : all) {
      if (stop) return absl::CancelledError("interrupted");
      if (measured.program.own_process) continue;
      if (absl::Status status = Measure(setting, config.watched, measured); !status.ok()) return status;
    }
    foreign.push_back(foreign_cpu.Percent());
    compared = MeasurePeers(peers, setting.seconds, /*own_process=*/false, stop, all);
  }
  if (!compared.ok()) return compared;
  const Spread noise = SpreadOf(foreign);
  Report report{.machine = absl::StrCat(DescribeMachine(), "; other processes took ", Grouped(noise.median), " % (",
                                        Grouped(noise.max), " % at most) of a core beside it"),
                .runs = runs,
                .seconds = absl::Seconds(setting.seconds)};
  report.table.push_back({"figure", "ours", "1 worker", "best peer", "which", "ratio", "must reach", "holds"});
  for (const Measured& measured : all) AddTo(measured, report);
  if (config.watched) report.table.clear();  // the shares are what was asked for
  report.figures.push_back({"actors.noise.cpu_percent", noise, "%"});
  if (config.quick) report.notes.push_back("quick: too short for the figures to mean anything");
  if (!config.quick) NamePeers(peers, config.json, report);
  return report;
}

}  // namespace troupe
