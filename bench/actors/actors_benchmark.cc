#include "bench/actors/actors_benchmark.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "bench/actors/actors_harness.h"
#include "bench/actors/actors_peers.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

using bench::BenchSetting;
using bench::Peer;
using bench::Program;

constexpr char kNoise[] = "actors.noise.cpu_percent";

// The program of a figure: "actors.ping_pong" for "actors.ping_pong.ns".
std::string WithoutUnit(const std::string& name) { return name.substr(0, name.rfind('.')); }

absl::Status Measure(const BenchRun& run, const Program& program, const BenchSetting& setting) {
  ShowProgress(absl::StrCat(program.name, "  run ", run.results.Of(program.name).runs.size() + 1));
  absl::StatusOr<double> ours = RunProgram(program, setting);
  if (!ours.ok()) return absl::InternalError(absl::StrCat(program.name, ": ", ours.status().message()));
  run.results.Add(program.name, *ours, program.unit).less_is_better = program.less_is_better;
  if (run.config.watched) {
    BenchSetting with_reader = setting;
    with_reader.watched = true;
    const absl::StatusOr<double> theirs = RunProgram(program, with_reader);
    if (theirs.ok()) run.results.Record(WithoutUnit(program.name) + ".watched.share", *theirs / *ours, "x");
    return theirs.status();
  }
  if (!program.one_worker) return absl::OkStatus();
  BenchSetting one_worker = setting;
  one_worker.workers = 1;
  ours = RunProgram(program, one_worker);
  if (!ours.ok()) return absl::InternalError(absl::StrCat(program.name, ", one worker: ", ours.status().message()));
  run.results.Add(program.name + ".w1", *ours, program.unit);
  return absl::OkStatus();
}

absl::Status MeasurePeers(const BenchRun& run, const std::vector<Peer>& peers, const std::vector<Program>& programs,
                          double seconds) {
  for (const Peer& peer : peers) {
    std::vector<std::string> names;
    for (const Program& program : programs) {
      if (!run.results.Of(program.name).MayBeBest(peer.name, peer.threads)) continue;
      if (std::ranges::count(peer.programs, program.peers_name) > 0) names.push_back(program.peers_name);
    }
    if (names.empty() || run.stop) continue;
    ShowProgress(absl::StrCat(peer.version, "  threads: ", peer.threads));
    const absl::StatusOr<std::map<std::string, double>> figures = RunPeer(peer, names, seconds);
    // Ctrl-C ends the peer's process, too.
    if (run.stop) break;
    if (!figures.ok()) return figures.status();
    for (const Program& program : programs) {
      const auto figure = figures->find(program.peers_name);
      if (figure != figures->end()) run.results.AddPeer(program.name, peer.name, peer.threads, figure->second);
    }
  }
  return run.stop ? absl::CancelledError("interrupted") : absl::OkStatus();
}

std::string OrDash(const Spread& spread) { return spread.median == 0 ? "-" : Grouped(spread.median); }

// Also records the ratio to the best peer.
Row Summarize(const std::string& name, Results& results) {
  const Series& series = results.Of(name);
  const std::string peer = series.BestPeer();
  const double ratio = series.Ratio();
  if (ratio > 0) results.Record(WithoutUnit(name) + ".ratio", ratio, "x");
  return {name,
          WithSpread(SpreadOf(series.runs)),
          OrDash(SpreadOf(results.Of(name + ".w1").runs)),
          OrDash(series.PeersBest(peer)),
          peer.empty() ? "-" : peer,
          ratio == 0 ? "-" : absl::StrFormat("%.1f", ratio)};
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

absl::Status RunActorsBenchmark(const BenchRun& run) {
  const BenchConfig& config = run.config;
  const BenchSetting setting{.seconds = config.quick ? 0.01 : absl::ToDoubleSeconds(config.seconds) / 5,
                             .quick = config.quick};
  Report& report = run.report.report();
  report.runs = config.quick ? 1 : config.runs;
  report.seconds = absl::Seconds(setting.seconds);
  const absl::Cleanup clear_progress = [] { ShowProgress(""); };
  std::vector<Program> own_process, in_process;
  std::vector<std::string> names;
  for (const auto& programs : {bench::FigurePrograms(), bench::SavinaPrograms(), bench::ServicePrograms(),
                               bench::PayloadPrograms(), bench::PlacementPrograms()}) {
    for (const Program& program : programs) {
      names.push_back(program.name);
      if (config.Wants(program.name)) (program.own_process ? own_process : in_process).push_back(program);
    }
  }
  if (absl::Status known = CheckOnly(config, names); !known.ok()) return known;
  const std::vector<Peer> peers = config.peers.empty() ? std::vector<Peer>() : bench::PeersIn(config.peers);
  for (const Program& program : own_process) {
    for (int i = 0; i < report.runs; ++i) {
      if (run.stop) return absl::CancelledError("interrupted");
      if (absl::Status status = Measure(run, program, setting); !status.ok()) return status;
    }
  }
  absl::Status compared = MeasurePeers(run, peers, own_process, setting.seconds);
  for (int i = 0; i < report.runs && compared.ok(); ++i) {
    // Everything that other processes do while our programs run is foreign.
    ForeignCpu foreign_cpu({});
    for (const Program& program : in_process) {
      if (run.stop) return absl::CancelledError("interrupted");
      if (absl::Status status = Measure(run, program, setting); !status.ok()) return status;
    }
    run.results.Record(kNoise, foreign_cpu.Percent(), "%");
    compared = MeasurePeers(run, peers, in_process, setting.seconds);
  }
  if (!compared.ok()) return compared;
  const Spread noise = SpreadOf(run.results.Of(kNoise).runs);
  run.report.Describe(absl::StrCat("; other processes took ", Grouped(noise.median), " % (", Grouped(noise.max),
                                   " % at most) of a core beside it"));
  report.table.push_back({"figure", "ours", "1 worker", "best peer", "which", "ratio"});
  for (const std::string& name : names) {
    if (config.Wants(name)) report.table.push_back(Summarize(name, run.results));
  }
  if (config.watched) report.table.clear();  // the shares are what was asked for
  if (config.quick) run.report.AddNote("quick: too short for the figures to mean anything");
  if (!config.quick) run.NamePeers(peers, bench::PeerNames(), "not installed");
  return absl::OkStatus();
}

}  // namespace troupe
