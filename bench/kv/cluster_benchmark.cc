#include "bench/kv/cluster_benchmark.h"

#include <algorithm>
#include <future>
#include <iostream>
#include <iterator>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "bench/harness/machine.h"
#include "bench/kv/client_load.h"
#include "bench/kv/etcd_program.h"
#include "bench/kv/load_generator.h"
#include "bench/kv/store.h"

namespace troupe {
namespace {

// How a call is sent: through the client library, or with a unary stub to its key's leader or to any node.
enum class Via { kLibrary, kLeader, kAnyNode };

struct Calls {
  const char* name;
  int callers;
  CallKind call;
  Via via = Via::kLibrary;
  // The figure of other stores beside it, if they have such a call. The members of etcd find the leader themselves,
  // whichever is asked.
  const char* peer = nullptr;
  // Another of these workloads that it is compared with, if both are measured.
  const char* baseline = nullptr;
  bool tagged = false;  // lists kTaggedKeys
};

constexpr Calls kCalls[] = {
    {"get_64", 64, CallKind::kGet, Via::kLeader, "get_64"},
    {"get_64_any_node", 64, CallKind::kGet, Via::kAnyNode, "get_64"},
    {"get_64_session", 64, CallKind::kGet, Via::kLibrary, "get_64"},
    {"get_512", 512, CallKind::kGet, Via::kLeader, "get_512"},
    {"get_512_session", 512, CallKind::kGet, Via::kLibrary, "get_512"},
    {"get_1", 1, CallKind::kGet, Via::kLibrary, "get_1"},
    {"set_64", 64, CallKind::kSet, Via::kLeader, "set_64"},
    {"set_64_snapshots", 64, CallKind::kSetWithSnapshots, Via::kLeader, nullptr, "set_64"},
    {"set_64_any_node", 64, CallKind::kSet, Via::kAnyNode, "set_64"},
    {"set_64_session", 64, CallKind::kSet, Via::kLibrary, "set_64"},
    {"set_512", 512, CallKind::kSet, Via::kLeader, "set_512"},
    {"set_512_session", 512, CallKind::kSet, Via::kLibrary, "set_512"},
    {"set_1", 1, CallKind::kSet, Via::kLibrary, "set_1"},
    {"set_batched", 8, CallKind::kWriteBatch},
    {"ycsb_b", 64, CallKind::kMostlyGet, Via::kLibrary, "mostly_get_64"},
    {"list_20", 1, CallKind::kListOfKeys, Via::kLibrary, "list_20"},
    {"list_20_tag", 1, CallKind::kListOfKeys, Via::kLibrary, "list_20_tag", nullptr, /*tagged=*/true},
    {"cas_64", 64, CallKind::kSwap, Via::kLeader, "cas_64"},
    {"cas_64_any_node", 64, CallKind::kSwap, Via::kAnyNode, "cas_64"},
    {"cas_64_session", 64, CallKind::kSwap, Via::kLibrary, "cas_64"},
    {"transfer_64_tag", 64, CallKind::kTransferTag, Via::kLeader, "transfer_64"},
    {"transfer_64", 64, CallKind::kTransfer, Via::kLeader, "transfer_64", "transfer_64_tag"},
    {"transfer_64_tag_session", 64, CallKind::kTransferTag, Via::kLibrary, "transfer_64"},
    {"transfer_64_session", 64, CallKind::kTransfer, Via::kLibrary, "transfer_64", "transfer_64_tag_session"},
    {"transfer_64_random", 64, CallKind::kRandomTransfer, Via::kLibrary, "transfer_64_random", "transfer_64_session"},
    {"transfer_1", 1, CallKind::kTransfer, Via::kLibrary, "transfer_1", "set_1"},
    {"transfer_hot_1", 1, CallKind::kHotTransfer},
    {"transfer_hot_64", 64, CallKind::kHotTransfer, Via::kLibrary, nullptr, "transfer_hot_1"},
    {"batch_get_64", 64, CallKind::kBatchGet, Via::kAnyNode},
    {"atomic_get_64", 64, CallKind::kAtomicGet, Via::kAnyNode, nullptr, "batch_get_64"},
};

// Workloads that start clusters of their own, and the function that measures them.
struct ComparedPart {
  std::vector<std::string> workloads;
  absl::Status (*measure)(const BenchRun&, const std::string& etcd);
};

std::vector<ComparedPart> ComparedParts() {
  return {{{"watch_latency", "watch_1000"}, MeasureWatchEvents},
          {{"watch_idle"}, MeasureIdleWatchers},
          {{"keys_100k", "keys_1m"}, MeasureStoreSizes},
          {{"values_10kb"}, MeasureLargeValues},
          {{"beyond_memory"}, MeasureBeyondMemory}};
}

// The workloads that share the first cluster, which is never watched.
std::vector<std::string> FirstClusterWorkloads() {
  std::vector<std::string> workloads = {"form_3", "failover", "failover_silent", "rolling_restart"};
  for (const Calls& calls : kCalls) workloads.emplace_back(calls.name);
  return workloads;
}

std::vector<std::string> AllWorkloads() {
  std::vector<std::string> known = FirstClusterWorkloads();
  for (const ComparedPart& part : ComparedParts())
    known.insert(known.end(), part.workloads.begin(), part.workloads.end());
  known.insert(known.end(), {"serial", "idle", "idle_1000"});
  std::ranges::copy(ContentionWorkloads(), std::back_inserter(known));
  return known;
}

absl::Status CheckWorkloadNames(const std::vector<std::string>& names, std::vector<std::string> known) {
  for (std::string& workload : known) workload.insert(0, "kv3.");
  for (const std::string& name : names) {
    if (std::ranges::any_of(known, [&](const std::string& workload) { return NamesFigure(name, workload); })) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("no such workload: ", name, "; there is: ", absl::StrJoin(known, " ")));
  }
  return absl::OkStatus();
}

// Both kinds of clients of one cluster.
class ClusterClients {
 public:
  // The names of the results begin with `name`.
  ClusterClients(const BenchRun& run, TroupeCluster& nodes, std::string name)
      : name_(std::move(name)),
        nodes_(nodes),
        client_(nodes.endpoints(), run.stop, {}, run.config.shards),
        stubs_(nodes.endpoints(), run.stop, {}, run.config.shards) {}

  absl::Status Prepare(const std::vector<BenchKeys>& stored) {
    for (const BenchKeys& keys : stored) {
      absl::Status filled = client_.Fill(keys);
      if (absl::IsCancelled(filled)) return filled;
      if (!filled.ok()) return absl::UnavailableError("the keys could not be set: " + filled.ToString());
    }
    // The nodes share the shards among them some seconds after the third is there.
    if (absl::Status balanced = nodes_.AwaitBalance(); !balanced.ok()) return balanced;
    return stubs_.Connect().status();
  }

  BenchRun::ClusterLoad LoadOf(const Calls& calls, const BenchKeys& keys) {
    return {absl::StrCat(name_, ".", calls.name), nodes_, [=, this](absl::Duration duration) {
              if (calls.via == Via::kLibrary) return client_.Run(calls.call, calls.callers, duration, keys);
              return stubs_.Run(calls.call, calls.callers, duration, calls.via == Via::kLeader ? &nodes_ : nullptr);
            }};
  }

 private:
  const std::string name_;
  TroupeCluster& nodes_;
  ClientLoad client_;
  LoadGenerator stubs_;
};

class ClusterBenchmark {
 public:
  explicit ClusterBenchmark(const BenchRun& run) : run_(run), config_(run.config) {
    std::copy_if(std::begin(kCalls), std::end(kCalls), std::back_inserter(wanted_),
                 [&](const Calls& calls) { return config_.Wants(absl::StrCat("kv3.", calls.name)); });
  }

  absl::Status Run() {
    if (config_.round_trip_ms > 0) {
      const absl::Status known = CheckWorkloadNames(config_.only, ContentionWorkloads());
      run_.report.Describe(absl::StrCat(", round trip ", config_.round_trip_ms, " ms"));
      return known.ok() ? run_.InNewDirectory(MeasureContention) : known;
    }
    if (IsFullRun()) {
      if (absl::Status known = CheckWorkloadNames(config_.only, AllWorkloads()); !known.ok()) return known;
    }
    absl::Status status = run_.InNewDirectory([this](const BenchRun& here) { return RunFirstCluster(here); });
    if (!IsFullRun()) return status;
    if (status.ok() && WantsAny(ContentionWorkloads())) status = run_.InNewDirectory(MeasureContention);
    // An older node may not report its serial resources.
    const bool wants_serial = WantsAny({"serial"}) && config_.baseline_node.empty();
    if (status.ok() && wants_serial) status = run_.InNewDirectory(MeasureSerialTime);
    for (const ComparedPart& part : ComparedParts()) {
      if (!status.ok() || !WantsAny(part.workloads)) continue;
      status = run_.InNewDirectory([&](const BenchRun& here) { return part.measure(here, etcd_); });
      run_.results.Flush();
    }
    return status.ok() ? MeasureIdleNodes(run_) : status;
  }

 private:
  bool IsFullRun() const { return config_.down == absl::ZeroDuration() && !config_.watched; }

  bool WantsAny(const std::vector<std::string>& workloads) const {
    return std::ranges::any_of(workloads, [&](const std::string& name) { return config_.Wants("kv3." + name); });
  }

  bool WantsPeerCalls() const {
    return std::ranges::any_of(wanted_, [](const Calls& calls) { return calls.peer != nullptr; });
  }

  bool WantsPeers() const {
    if (!IsFullRun() || config_.etcd == "off" || !config_.baseline_node.empty()) return false;
    const auto wanted = [&](const ComparedPart& part) { return WantsAny(part.workloads); };
    return WantsPeerCalls() || std::ranges::any_of(ComparedParts(), wanted);
  }

  // Each prefix has a hundred of them.
  BenchKeys ListedKeys() const { return {BigKey, 0, static_cast<uint64_t>(config_.keys - config_.keys % 100)}; }

  BenchKeys KeysOf(const Calls& calls) const {
    if (calls.call == CallKind::kListOfKeys) return calls.tagged ? kTaggedKeys : ListedKeys();
    return calls.call == CallKind::kMostlyGet ? kMillionKeys : kPlainKeys;
  }

  // The keys that the wanted workloads of the first cluster need.
  std::vector<BenchKeys> StoredKeys() const {
    if (!IsFullRun()) return {kPlainKeys};
    std::vector<BenchKeys> stored;
    const auto add = [&](const BenchKeys& keys) {
      if (std::ranges::count(stored, keys) == 0) stored.push_back(keys);
    };
    if (WantsAny({"failover", "failover_silent", "rolling_restart"})) add(kPlainKeys);
    for (const Calls& calls : wanted_) {
      if (calls.tagged) add(ListedKeys());
      add(KeysOf(calls));
    }
    return stored;
  }

  absl::Status RunFirstCluster(const BenchRun& here) {
    run_.report.Describe(", data on " + FileSystemOf(here.directory));
    const absl::Status status = WantsPeers() ? FindPeer(here) : absl::OkStatus();
    return status.ok() && (!IsFullRun() || WantsAny(FirstClusterWorkloads())) ? MeasureCluster(here) : status;
  }

  absl::Status MeasureCluster(const BenchRun& here) {
    TroupeCluster nodes(here);
    absl::Status status = nodes.AddNodes(2);
    const absl::Time third_began = absl::Now();
    if (status.ok()) status = nodes.AddNodes(1);
    if (status.ok()) status = nodes.AwaitHealth();
    if (!status.ok()) return status;
    run_.results.Add("kv3.form_3.s", absl::ToDoubleSeconds(absl::Now() - third_began), "s");
    run_.results.Flush();
    ClusterClients clients(run_, nodes, "kv3");
    status = config_.baseline_node.empty() ? clients.Prepare(StoredKeys()) : MeasureBuilds(here, nodes, clients);
    if (!status.ok()) return status;
    if (config_.down > absl::ZeroDuration()) return MeasureCatchUp(run_, nodes);
    if (config_.watched) return MeasureWatched(run_, nodes);
    if (config_.baseline_node.empty()) status = MeasureCalls(here, nodes, clients);
    nodes.SetFrozen(false);
    run_.results.Flush();
    return status.ok() ? MeasureOutages(run_, nodes) : status;
  }

  // Comes first, so that a wrong --etcd fails at once and the version stands in the report's first line.
  absl::Status FindPeer(const BenchRun& here) {
    const absl::StatusOr<std::string> found = FindEtcd(here);
    if (!found.ok()) return found.status();
    etcd_ = *found;
    if (etcd_.empty()) {
      std::cerr << "note: no etcd to compare with; use --etcd=PATH, or ./run bench kv --nodes=3 --install-peers\n";
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<ComparedStore>> StartPeer(const std::string& directory) {
    absl::StatusOr<std::unique_ptr<ComparedStore>> etcd = StartEtcd(etcd_, directory + "/etcd", run_.stop);
    absl::Status status = etcd.status();
    for (const BenchKeys& keys : StoredKeys()) {
      if (status.ok()) status = (*etcd)->Fill(keys);
    }
    if (!status.ok()) return status;
    return etcd;
  }

  absl::Status MeasureBuilds(const BenchRun& here, TroupeCluster& nodes, ClusterClients& clients) {
    TroupeCluster baseline(here, {.baseline = true});
    if (absl::Status started = baseline.StartHealthy(); !started.ok()) return started;
    ClusterClients theirs(run_, baseline, "baseline");
    // Both at once, or only one would still be flushing its keys during the first run.
    std::future<absl::Status> prepared = std::async(std::launch::async, [&] { return theirs.Prepare(StoredKeys()); });
    absl::Status status = clients.Prepare(StoredKeys());
    status.Update(prepared.get());
    for (int run = 0; run < config_.runs; ++run) {
      for (const Calls& calls : wanted_) {
        if (status.ok()) status = nodes.AwaitLeaders();
        if (status.ok()) status = baseline.AwaitLeaders();
        if (!status.ok()) return status;
        status = run_.MeasureInStep(clients.LoadOf(calls, KeysOf(calls)), theirs.LoadOf(calls, KeysOf(calls)));
      }
    }
    return status;
  }

  // A busy machine changes its speed within seconds. So each workload runs on all clusters, one right after the other,
  // and those whose turn it is not are frozen meanwhile.
  absl::Status MeasureCalls(const BenchRun& here, TroupeCluster& nodes, ClusterClients& clients) {
    std::unique_ptr<ComparedStore> peer;
    if (!etcd_.empty() && WantsPeerCalls()) {
      nodes.SetFrozen(true);
      absl::StatusOr<std::unique_ptr<ComparedStore>> started = StartPeer(here.directory);
      if (!started.ok()) return started.status();
      peer = *std::move(started);
      peer->nodes().SetFrozen(true);
    }
    for (const Calls& calls : wanted_) {
      if (calls.baseline != nullptr) Compare(calls, calls.baseline, absl::StrCat("kv3.", calls.baseline));
      if (peer != nullptr && calls.peer != nullptr) Compare(calls, "etcd", absl::StrCat("etcd.", calls.peer));
    }
    for (int run = 0; run < config_.runs; ++run) {
      for (const Calls& calls : wanted_) {
        absl::Status status = MeasureOurs(nodes, clients, calls);
        if (status.ok() && peer != nullptr) status = MeasurePeer(*peer, nodes, calls, static_cast<size_t>(run));
        if (!status.ok()) return status;
      }
    }
    return absl::OkStatus();
  }

  absl::Status MeasureOurs(TroupeCluster& nodes, ClusterClients& clients, const Calls& calls) {
    nodes.SetFrozen(false);
    // Leaders may have changed since the last turn.
    if (absl::Status led = nodes.AwaitLeaders(); !led.ok()) return led;
    const BenchRun::ClusterLoad ours = clients.LoadOf(calls, KeysOf(calls));
    const bool batched = calls.call == CallKind::kWriteBatch;
    return run_.MeasureLoad(ours.name, nodes, ours.load, batched ? "keys/s" : "ops/s", batched ? kBatchKeys : 1);
  }

  absl::Status MeasurePeer(ComparedStore& peer, TroupeCluster& ours, const Calls& calls, size_t run) {
    const CallPlan plan = {calls.call, calls.callers, KeysOf(calls)};
    if (calls.peer == nullptr) return absl::OkStatus();
    const std::string figure = absl::StrCat(peer.name(), ".", calls.peer);
    if (run_.results.Of(figure + ".per_s").runs.size() > run) return absl::OkStatus();  // another row has the same
    ours.SetFrozen(true);
    peer.nodes().SetFrozen(false);
    absl::Status done =
        run_.MeasureLoad(figure, peer.nodes(), [&](absl::Duration duration) { return peer.Run(plan, duration); });
    peer.nodes().SetFrozen(true);
    return done;
  }

  // Asks for the ratio to the workload `other`, as kv3.NAME.LABEL_ratio.
  void Compare(const Calls& calls, const std::string& label, const std::string& other) {
    // With one caller the time of a call is what counts, so there a small ratio is a good one.
    const char* result = calls.callers == 1 ? ".p50_ms" : ".per_s";
    run_.results.Compare(absl::StrCat("kv3.", calls.name, ".", label, "_ratio"),
                         absl::StrCat("kv3.", calls.name, result), other + result);
  }

  const BenchRun& run_;
  const BenchConfig& config_;
  std::vector<Calls> wanted_;
  std::string etcd_;  // the path of its server; empty if there is none to compare with
};

}  // namespace

void CompareWithEtcd(const BenchRun& run, const std::string& workload, const std::string& result) {
  run.results.Compare(absl::StrCat("kv3.", workload, ".etcd_ratio"), absl::StrCat("kv3.", workload, ".", result),
                      absl::StrCat("etcd.", workload, ".", result));
}

absl::Status RunClusterBenchmark(const BenchRun& run) { return ClusterBenchmark(run).Run(); }

}  // namespace troupe
