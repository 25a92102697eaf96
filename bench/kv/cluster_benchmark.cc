#include "bench/kv/cluster_benchmark.h"

#include <algorithm>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/harness/bench_keys.h"
#include "bench/kv/client_load.h"
#include "bench/kv/cluster_outages.h"
#include "bench/harness/compared_cluster.h"
#include "bench/kv/etcd_load.h"
#include "bench/kv/load_generator.h"
#include "bench/harness/machine.h"
#include "bench/harness/measured_runs.h"
#include "bench/kv/peer_programs.h"
#include "bench/kv/redis_load.h"
#include "bench/kv/size_benchmark.h"
#include "bench/harness/three_nodes.h"
#include "bench/kv/watch_benchmark.h"
#include "bench/kv/watched.h"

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
  // whichever is asked.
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
    {"list_20_tag", 1, ClientCall::kListTag, false, Route::kAnyNode, "list_20_tag"},
    {"cas_64", 64, ClientCall::kSwap, true, Route::kLeader, "cas_64"},
    {"cas_64_any_node", 64, ClientCall::kSwap, true, Route::kAnyNode, "cas_64"},
    {"cas_64_session", 64, ClientCall::kSwap, false, Route::kAnyNode, "cas_64"},
};

// Workloads that start clusters of their own, and the function that measures them.
struct ComparedPart {
  std::vector<std::string> workloads;
  absl::Status (*measure)(ClusterLauncher&, const BenchConfig&, const std::atomic<bool>&, MeasuredRuns&);
};

std::vector<ComparedPart> ComparedParts() {
  return {{{"watch_latency", "watch_1000"}, MeasureWatchEvents},
          {{"watch_idle"}, MeasureIdleWatchers},
          {{"keys_100k", "keys_1m"}, MeasureStoreSizes}};
}

// The workloads that share the first cluster, which is never watched.
std::vector<std::string> FirstClusterWorkloads() {
  std::vector<std::string> workloads = {"form_3", "failover", "failover_silent", "rolling_restart"};
  for (const Calls& calls : kCalls) workloads.emplace_back(calls.name);
  return workloads;
}

absl::Status CheckWorkloadNames(const std::vector<std::string>& names) {
  std::vector<std::string> known = FirstClusterWorkloads();
  for (const ComparedPart& part : ComparedParts())
    known.insert(known.end(), part.workloads.begin(), part.workloads.end());
  known.insert(known.end(), {"idle", "idle_1000"});
  for (std::string& workload : known) workload.insert(0, "kv3.");
  for (const std::string& name : names) {
    if (std::ranges::any_of(known, [&](const std::string& workload) { return NamesFigure(name, workload); })) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("no such workload: ", name, "; there is: ", absl::StrJoin(known, " ")));
  }
  return absl::OkStatus();
}

CallKind KindOf(ClientCall call) {
  if (call == ClientCall::kMostlyGet) return CallKind::kMostlyGet;
  if (call == ClientCall::kList) return CallKind::kList;
  if (call == ClientCall::kListTag) return CallKind::kListTag;
  if (call == ClientCall::kSwap) return CallKind::kSwap;
  return call == ClientCall::kGet ? CallKind::kGet : CallKind::kSet;
}

class ClusterBenchmark {
 public:
  ClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report)
      : config_(config), stop_(stop), report_(report), runs_(config.seconds, stop, report) {
    std::copy_if(std::begin(kCalls), std::end(kCalls), std::back_inserter(wanted_),
                 [&](const Calls& calls) { return config.Wants(absl::StrCat("kv3.", calls.name)); });
  }

  absl::Status Run() {
    if (IsFullRun()) {
      if (absl::Status known = CheckWorkloadNames(config_.only); !known.ok()) return known;
    }
    absl::Status status = RunFirstCluster();
    if (!IsFullRun()) return status;
    for (const ComparedPart& part : ComparedParts()) {
      if (status.ok() && WantsAny(part.workloads)) status = RunPart(part);
    }
    return status.ok() ? MeasureIdleNodes(config_, stop_, report_) : status;
  }

 private:
  bool IsFullRun() const { return config_.down == absl::ZeroDuration() && !config_.watched; }

  bool WantsAny(const std::vector<std::string>& workloads) const {
    return std::ranges::any_of(workloads, [&](const std::string& name) { return config_.Wants("kv3." + name); });
  }

  bool WantsCall(ClientCall call) const { return std::ranges::find(wanted_, call, &Calls::call) != wanted_.end(); }

  bool WantsPeers() const {
    const auto wanted = [&](const ComparedPart& part) { return WantsAny(part.workloads); };
    return IsFullRun() && (!wanted_.empty() || std::ranges::any_of(ComparedParts(), wanted));
  }

  // The keys beyond kPlainKeys that the wanted calls need.
  std::vector<BenchKeys> FurtherKeys() const {
    if (WantsCall(ClientCall::kListTag)) return {kMillionKeys, kTaggedKeys};
    if (WantsCall(ClientCall::kList) || WantsCall(ClientCall::kMostlyGet)) return {kMillionKeys};
    return {};
  }

  absl::Status RunFirstCluster() {
    absl::StatusOr<std::unique_ptr<ScratchDirectory>> directory = ScratchDirectory::Make();
    if (!directory.ok()) return directory.status();
    const std::string& path = (*directory)->path();
    report_.Describe(", data on " + FileSystemOf(path));
    absl::Status status = WantsPeers() ? FindPeers(path) : absl::OkStatus();
    // The nodes must have stopped when their directory is removed.
    if (status.ok() && (!IsFullRun() || WantsAny(FirstClusterWorkloads()))) status = MeasureCluster(path);
    (*directory)->KeepLogsOnFailure(status, report_.report().errors);
    return status;
  }

  absl::Status RunPart(const ComparedPart& part) {
    const auto etcd = std::ranges::find(programs_, "etcd", &PeerProgram::name);
    ClusterLauncher launcher(etcd == programs_.end() ? "" : etcd->path, stop_);
    MeasuredRuns runs(config_.seconds, stop_, report_);
    const uint64_t earlier_errors = report_.report().errors;
    const absl::Status status = part.measure(launcher, config_, stop_, runs);
    runs.Finish();
    launcher.KeepLogsOnFailure(status, report_.report().errors - earlier_errors);
    return status;
  }

  absl::Status MeasureCluster(const std::string& directory) {
    ThreeNodes nodes("troupe-node", directory, stop_);
    double seconds = 0;
    if (absl::Status started = nodes.Start(&seconds); !started.ok()) return started;
    ShowRun("kv3.form_3.s", 1, seconds, "s");
    report_.Add(Figure{"kv3.form_3.s", SpreadOf({seconds}), "s"});
    const absl::Status filled = ClientLoad(nodes.endpoints(), stop_).FillKeys();
    if (stop_) return absl::CancelledError("interrupted");
    if (!filled.ok()) return absl::UnavailableError("the keys could not be set: " + filled.ToString());
    // The nodes share the shards among them some seconds after the third is there.
    if (absl::Status led = nodes.AwaitLeaders(); !led.ok()) return led;
    if (config_.down > absl::ZeroDuration()) return MeasureCatchUp(nodes, config_, stop_, report_);
    if (config_.watched) return MeasureWatched(nodes, config_, stop_, report_);
    const absl::Status status = MeasureCalls(nodes, directory);
    peers_.clear();
    nodes.SetAllFrozen(false);
    runs_.Finish();  // after a failure, of the runs up to then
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
        started = StartEtcd(peer.path, directory);
      } else {
        started = StartRedis(directory, stop_);
      }
      if (!started.ok()) return started.status();
      (*started)->SetFrozen(true);
      peers_[peer.name] = *std::move(started);
      for (const Calls& calls : wanted_) Compare(calls, peer.name);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<PeerLoad>> StartEtcd(const std::string& program, const std::string& directory) {
    absl::StatusOr<std::unique_ptr<EtcdLoad>> etcd = EtcdLoad::Start(program, directory, stop_);
    absl::Status status = etcd.ok() ? (*etcd)->Fill(kPlainKeys) : etcd.status();
    for (const BenchKeys& keys : FurtherKeys()) {
      if (status.ok()) status = (*etcd)->Fill(keys);
    }
    if (!status.ok()) return status;
    return *std::move(etcd);
  }

  // A busy machine changes its speed within a minute. So each run loads all clusters, one right after the other, and
  // those whose turn it is not are frozen meanwhile.
  absl::Status MeasureCalls(ThreeNodes& nodes, const std::string& directory) {
    if (wanted_.empty()) return absl::OkStatus();
    ClientLoad client(nodes.endpoints(), stop_);
    for (const BenchKeys& keys : FurtherKeys()) {
      if (absl::Status filled = client.Fill(keys); !filled.ok()) return filled;
    }
    nodes.SetAllFrozen(true);
    if (absl::Status started = StartPeers(directory); !started.ok()) return started;
    for (int run = 0; run < config_.runs; ++run) {
      nodes.SetAllFrozen(false);
      if (absl::Status healthy = nodes.AwaitHealth(); !healthy.ok()) return healthy;
      // Leaders may have changed since the last run.
      if (absl::Status led = nodes.AwaitLeaders(); !led.ok()) return led;
      for (const Calls& calls : wanted_) {
        const auto load = [&](absl::Duration duration) {
          return calls.unary ? nodes.load().Run(KindOf(calls.call), calls.callers, duration, calls.route)
                             : client.Run(calls.call, calls.callers, duration);
        };
        const bool batched = calls.call == ClientCall::kWriteBatch;
        const absl::Status done = runs_.Measure(absl::StrCat("kv3.", calls.name), load, batched ? "keys/s" : "ops/s",
                                                batched ? ClientLoad::kBatch : 1);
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
      if (runs_.RunsOf(figure + ".per_s") > run) continue;  // another row has the same
      const absl::Status done = runs_.Measure(
          figure, [&](absl::Duration duration) { return peer.Run(KindOf(calls.call), calls.callers, duration); });
      if (!done.ok()) return done;
    }
    return absl::OkStatus();
  }

  void Compare(const Calls& calls, const std::string& peer) {
    if (calls.peer == nullptr) return;
    // With one caller the time of a call is what counts, so there a small ratio is a good one.
    const char* result = calls.callers == 1 ? ".p50_ms" : ".per_s";
    runs_.Compare(absl::StrCat("kv3.", calls.name, ".", peer, "_ratio"), absl::StrCat("kv3.", calls.name, result),
                  absl::StrCat(peer, ".", calls.peer, result));
  }

  const BenchConfig& config_;
  const std::atomic<bool>& stop_;
  LiveReport& report_;
  std::vector<Calls> wanted_;
  std::vector<PeerProgram> programs_;
  std::map<std::string, std::unique_ptr<PeerLoad>> peers_;
  MeasuredRuns runs_;
};

}  // namespace

absl::Status RunClusterBenchmark(const BenchConfig& config, const std::atomic<bool>& stop, LiveReport& report) {
  return ClusterBenchmark(config, stop, report).Run();
}

}  // namespace troupe
