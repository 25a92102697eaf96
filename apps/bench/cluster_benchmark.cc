#include "apps/bench/cluster_benchmark.h"

#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/bench/client_load.h"
#include "apps/bench/cluster_outages.h"
#include "apps/bench/etcd_load.h"
#include "apps/bench/load_generator.h"
#include "apps/bench/machine.h"
#include "apps/bench/peer_programs.h"
#include "apps/bench/redis_load.h"
#include "apps/bench/three_nodes.h"
#include "apps/bench/watched.h"

namespace troupe {
namespace {

// One case: calls through the client library, unless `unary` says that gRPC's stubs make them. These go where the
// library would send them, to the node that leads the key's shard, or to any node.
struct Calls {
  const char* name;
  int callers;
  ClientCall call;
  bool unary = false;
  Route route = Route::kAnyNode;
  // The figure of other stores beside it, if they have such a call. The members of etcd find the leader themselves,
  // whichever is asked. "mostly_get" and "list" are over 100,000 keys there, since a million would take minutes to
  // write.
  const char* peer = nullptr;
};

constexpr Calls kCalls[] = {
    {"get_64", 64, ClientCall::kGet, true, Route::kLeader, "get_64"},
    {"get_64_any_node", 64, ClientCall::kGet, true, Route::kAnyNode, "get_64"},
    {"get_64_session", 64, ClientCall::kGet, false, Route::kAnyNode, "get_64"},
    {"get_1", 1, ClientCall::kGet, false, Route::kAnyNode, "get_1"},
    {"set_64", 64, ClientCall::kSet, true, Route::kLeader, "set_64"},
    {"set_64_any_node", 64, ClientCall::kSet, true, Route::kAnyNode, "set_64"},
    {"set_64_session", 64, ClientCall::kSet, false, Route::kAnyNode, "set_64"},
    {"set_1", 1, ClientCall::kSet, false, Route::kAnyNode, "set_1"},
    {"set_batched", 8, ClientCall::kWriteBatch},
    {"ycsb_b", 64, ClientCall::kMostlyGet, false, Route::kAnyNode, "mostly_get_64"},
    {"list_20", 1, ClientCall::kList, false, Route::kAnyNode, "list_20"},
};

CallKind KindOf(ClientCall call) {
  if (call == ClientCall::kMostlyGet) return CallKind::kMostlyGet;
  if (call == ClientCall::kList) return CallKind::kList;
  return call == ClientCall::kGet ? CallKind::kGet : CallKind::kSet;
}

class ClusterBenchmark {
 public:
  ClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report)
      : config_(config), stop_(stop), report_(report) {
    std::copy_if(std::begin(kCalls), std::end(kCalls), std::back_inserter(wanted_),
                 [&](const Calls& calls) { return config.Wants(absl::StrCat("kv3.", calls.name)); });
  }

  absl::Status Run() {
    const bool only_idle =
        !config_.only.empty() && std::all_of(config_.only.begin(), config_.only.end(),
                                             [](const auto& name) { return name.starts_with("kv3.idle"); });
    if (!only_idle) {
      absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
      if (!directory.ok()) return directory.status();
      // The nodes must have stopped when their directory is removed.
      const absl::Status status = MeasureCluster((*directory)->path());
      (*directory)->KeepLogsOnFailure(status, report_.report().errors);
      if (!status.ok()) return status;
    }
    return IsFullRun() ? MeasureIdleNodes(config_, stop_, report_) : absl::OkStatus();
  }

 private:
  bool IsFullRun() const { return config_.down == absl::ZeroDuration() && !config_.watched; }

  absl::Status MeasureCluster(const std::string& directory) {
    report_.Describe(", data on " + FileSystemOf(directory));
    if (IsFullRun() && !wanted_.empty()) {
      if (absl::Status found = FindPeers(directory); !found.ok()) return found;
    }
    ThreeNodes nodes("troupe-node", directory, stop_);
    double seconds = 0;
    if (absl::Status started = nodes.Start(&seconds); !started.ok()) return started;
    ShowRun("kv3.form_3.s", 1, seconds, "s");
    report_.Add(Figure{"kv3.form_3.s", SpreadOf({seconds}), "s"});
    const LoadResult keys = nodes.load().SetAllKeys();
    if (stop_) return absl::CancelledError("interrupted");
    if (keys.failed > 0) return absl::UnavailableError("the keys could not be set: " + keys.first_failure);
    // The nodes share the shards among them some seconds after the third is there.
    if (absl::Status led = nodes.AwaitLeaders(); !led.ok()) return led;
    if (config_.down > absl::ZeroDuration()) return MeasureCatchUp(nodes, config_, stop_, report_);
    if (config_.watched) return MeasureWatched(nodes, config_, stop_, report_);
    const absl::Status status = MeasureCalls(nodes, directory);
    peers_.clear();
    nodes.SetAllFrozen(false);
    ReportCalls();  // after a failure, of the runs up to then
    return status.ok() ? MeasureOutages(nodes, config_, stop_, report_) : status;
  }

  // Comes first, so that a wrong --etcd fails at once and the versions stand in the report's first line.
  absl::Status FindPeers(const std::string& directory) {
    absl::StatusOr<std::vector<PeerProgram>> found = FindPeerPrograms(config_.etcd, directory);
    if (!found.ok()) return found.status();
    programs_ = *std::move(found);
    for (const PeerProgram& peer : programs_) {
      report_.Describe(
          absl::StrCat(&peer == programs_.data() ? "; compared with " : ", ", peer.name, " ", peer.version));
    }
    if (programs_.empty() || programs_.front().name != "etcd") {
      std::cerr << "note: no etcd to compare with; use --etcd=PATH, or ./run bench kv --nodes=3 --install-peers\n";
    }
    return absl::OkStatus();
  }

  // Starts the other stores, and leaves them frozen.
  absl::Status StartPeers(const std::string& directory) {
    for (const PeerProgram& peer : programs_) {
      absl::StatusOr<std::unique_ptr<PeerLoad>> started;
      if (peer.name == "etcd") {
        started = EtcdLoad::Start(peer.path, directory, stop_);
      } else {
        started = StartRedis(directory, stop_);
      }
      if (!started.ok()) return started.status();
      (*started)->SetFrozen(true);
      peers_[peer.name] = *std::move(started);
    }
    return absl::OkStatus();
  }

  // A busy machine changes its speed within a minute. So each run loads all clusters, one right after the other, and
  // those whose turn it is not are frozen meanwhile.
  absl::Status MeasureCalls(ThreeNodes& nodes, const std::string& directory) {
    if (wanted_.empty()) return absl::OkStatus();
    ClientLoad client(nodes.endpoints(), stop_);
    const auto needs_million = [](const Calls& c) {
      return c.call == ClientCall::kMostlyGet || c.call == ClientCall::kList;
    };
    if (std::any_of(wanted_.begin(), wanted_.end(), needs_million)) {
      if (absl::Status filled = client.FillMillionKeys(); !filled.ok()) return filled;
    }
    nodes.SetAllFrozen(true);
    if (absl::Status started = StartPeers(directory); !started.ok()) return started;
    for (int run = 0; run < config_.runs; ++run) {
      nodes.SetAllFrozen(false);
      if (absl::Status healthy = nodes.AwaitHealth(); !healthy.ok()) return healthy;
      for (const Calls& calls : wanted_) {
        const absl::Status done = Measure(absl::StrCat("kv3.", calls.name), [&](absl::Duration duration) {
          return calls.unary ? nodes.load().Run(KindOf(calls.call), calls.callers, duration, calls.route)
                             : client.Run(calls.call, calls.callers, duration);
        });
        if (!done.ok()) return done;
      }
      nodes.SetAllFrozen(true);
      for (const auto& [name, peer] : peers_) {
        peer->SetFrozen(false);
        if (absl::Status done = MeasurePeer(name, *peer, static_cast<size_t>(run)); !done.ok()) return done;
        peer->SetFrozen(true);
      }
    }
    return absl::OkStatus();
  }

  absl::Status MeasurePeer(const std::string& name, PeerLoad& peer, size_t run) {
    for (const Calls& calls : wanted_) {
      if (calls.peer == nullptr || !peer.Has(KindOf(calls.call))) continue;
      const std::string figure = absl::StrCat(name, ".", calls.peer);
      if (runs_.contains(figure) && runs_[figure].size() > run) continue;  // another row has the same
      const absl::Status done = Measure(
          figure, [&](absl::Duration duration) { return peer.Run(KindOf(calls.call), calls.callers, duration); });
      if (!done.ok()) return done;
    }
    return absl::OkStatus();
  }

  template <typename Load>
  absl::Status Measure(const std::string& name, Load load) {
    load(std::min(config_.seconds, absl::Seconds(1)));
    const LoadResult result = load(config_.seconds);
    if (stop_) return absl::CancelledError("interrupted");
    report_.AddErrors(result.failed);
    if (result.failed > 0) std::cerr << "error: " << name << ": " << result.first_failure << "\n";
    std::vector<RunFigures>& runs = runs_[name];
    runs.push_back(FiguresOf(result, 0));
    ShowRun(name, runs.size(), runs.back());
    return absl::OkStatus();
  }

  void ReportCalls() {
    for (const auto& [name, runs] : runs_) {
      const auto add = [&](const char* unit_name, double RunFigures::*figure, double factor, const char* unit) {
        std::vector<double> all;
        for (const RunFigures& run : runs) all.push_back(run.*figure * factor);
        report_.Add(Figure{absl::StrCat(name, unit_name), SpreadOf(std::move(all)), unit});
      };
      const bool batched = name == "kv3.set_batched";
      add(".per_s", &RunFigures::ops_per_s, batched ? ClientLoad::kBatch : 1, batched ? "keys/s" : "ops/s");
      add(".p50_ms", &RunFigures::p50_us, 1e-3, "ms");
      add(".p99_ms", &RunFigures::p99_us, 1e-3, "ms");
      add(".p999_ms", &RunFigures::p999_us, 1e-3, "ms");
    }
    for (const PeerProgram& peer : programs_) {
      for (const Calls& calls : wanted_) AddRatio(calls, peer.name);
    }
  }

  void AddRatio(const Calls& calls, const std::string& peer) {
    if (calls.peer == nullptr) return;
    const auto found = runs_.find(absl::StrCat(peer, ".", calls.peer));
    if (found == runs_.end()) return;
    const std::vector<RunFigures>& theirs = found->second;
    const std::vector<RunFigures>& ours = runs_[absl::StrCat("kv3.", calls.name)];
    // With one caller the time of a call is what counts, so there a small ratio is a good one.
    const auto figure = calls.callers == 1 ? &RunFigures::p50_us : &RunFigures::ops_per_s;
    std::vector<double> ratios;
    for (size_t run = 0; run < theirs.size(); ++run) ratios.push_back(ours[run].*figure / theirs[run].*figure);
    report_.Add(Ratio{absl::StrCat("kv3.", calls.name, ".", peer, "_ratio"), SpreadOf(ratios).median});
  }

  const BenchConfig& config_;
  const std::atomic<bool>& stop_;
  LiveReport& report_;
  std::vector<Calls> wanted_;
  std::vector<PeerProgram> programs_;
  std::map<std::string, std::unique_ptr<PeerLoad>> peers_;
  std::map<std::string, std::vector<RunFigures>> runs_;
};

}  // namespace

absl::Status RunClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report) {
  return ClusterBenchmark(config, stop, report).Run();
}

}  // namespace troupe
