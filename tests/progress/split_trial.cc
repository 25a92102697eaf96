#include "tests/progress/split_trial.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/builtin/counter.h"
#include "cluster/app/app.h"
#include "kvstore/replica/replica.h"
#include "tests/progress/actor_environment.h"
#include "tests/progress/findings.h"
#include "tests/progress/split_clients.h"
#include "tests/sim/harness/actor_cluster.h"
#include "tests/sim/harness/move_checker.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;

class SplitTrial {
 public:
  SplitTrial(uint64_t seed, bool with_faults, SplitCoverage& coverage)
      : with_faults_(with_faults), coverage_(coverage), cluster_(seed) {
    AddCounter(app_);
    cluster_.app = &app_;
    cluster_.shards = static_cast<ShardId>(OneOf(random_, {1, 2, 3}));
    cluster_.max_log_bytes = OneOf(random_, {4 << 10, 1 << 20});
    cluster_.snapshot_rate = OneOf(random_, {32 << 10, 64 << 20});
    cluster_.slow_disks = true;
    cluster_.joins_any_node = true;
    if (random_.PerMille(500)) cluster_.make_disk = NewMemoryDiskWithVolatileState;
    cluster_.placement = [stores = random_.PerMille(700)](const std::string& node) {
      return PlacementSettings{.storage = stores || node != "n4"};
    };
  }
  // Calls in flight end while their callers exist.
  ~SplitTrial() {
    for (const std::string& node : nodes_) cluster_.Kill(node);
  }

  absl::Status Run() {
    for (const auto phase : {&SplitTrial::Boot, &SplitTrial::StartClients, &SplitTrial::Split, &SplitTrial::Drain}) {
      if (ok()) (this->*phase)();
    }
    coverage_[kRefusedCopies] += ledger_.copies.refusals;
    return findings_.status();
  }

 private:
  static constexpr int kSplits = 3;
  static constexpr uint32_t kCallersMachine = 9;

  void Boot() {
    if (!cluster_.StartThree()) return findings_.Fail("cluster", "it does not start");
    if (random_.PerMille(250)) AddNode();
    Spawn("setup", PrepareSplitClients(NewCaller(), ledger_));
    Await("the setup does not end", [this] { return running_ == 0; });
    cluster_.SetRoundTrip(Milliseconds(OneOf(random_, {0, 10, 30})));
  }

  void StartClients() {
    for (const SplitClient& client : SplitClients()) {
      if (!client.in_every_run && !random_.PerMille(300)) continue;
      for (int i = 0; i < client.callers; ++i) Spawn(client.name, Repeat(NewCaller(), client));
    }
    RunForUpTo(Milliseconds(500));
  }

  void Split() {
    const int goal = cluster_.shards + kSplits;
    if (!with_faults_ || random_.PerMille(300)) cluster_.RequestShards(goal);
    while (with_faults_ && ok() && cluster_.splits() < kSplits) {
      nodes_.size() == 3 && random_.PerMille(120) ? SplitWithoutOneNode() : SplitUnderFaults();
      Heal();
    }
    AwaitPublished(goal);
  }

  void SplitWithoutOneNode() {
    Await("the cluster does not recover", [this] { return cluster_.NodesMayFail("n1") == 1; });
    const std::string victim = DrawNode();
    findings_.Note("split without " + victim);
    cluster_.Kill(victim);
    AwaitPublished(OrderSplit());
  }

  void SplitUnderFaults() {
    const ShardId parent = cluster_.shard_map().next_to_split();
    OrderSplit();
    if (random_.PerMille(400)) {
      RunForUpTo(Milliseconds(300));
      InjectFault(DrawNode(), parent);
    }
    const auto knows = [&](const std::string& node) {
      return cluster_.up(node) && cluster_.node(node)->kv().router().routes().HasSplit(parent);
    };
    const Instant began = cluster_.Now();
    while (ok() && std::ranges::none_of(nodes_, knows)) {
      if (cluster_.Now() - began > absl::Minutes(1)) findings_.Fail("progress", cluster_.CheckSplits());
      if (cluster_.Now() - began > Seconds(2)) Heal();
      cluster_.RunFor(Milliseconds(1));
    }
    if (!ok()) return;
    const std::string first = *std::ranges::find_if(nodes_, knows);
    findings_.Note(absl::StrCat(first, " seals shard ", parent));
    for (int left = OneOf(random_, {1, 1, 2}); left > 0; --left) {
      RunForUpTo(Milliseconds(OneOf(random_, {0, 20, 300})));
      InjectFault(random_.PerMille(500) ? first : DrawNode(), parent);
    }
    RunForUpTo(Seconds(2));
  }

  void InjectFault(const std::string& node, ShardId parent) {
    const std::pair<const char*, std::function<void()>> faults[] = {
        {"kill", [&] { cluster_.Kill(node); }},
        {"kill all with",
         [&] {
           for (const std::string& each : nodes_) cluster_.Kill(each);
         }},
        {"isolate", [&] { cluster_.Isolate(node); }},
        {"freeze", [&] { cluster_.Freeze(node, Milliseconds(random_.Below(2000))); }},
        {"disconnect", [&] { cluster_.network().BreakConnections(node + ":7101", ""); }},
        {"cut Raft to", [&] { CutLaneTo(node, Lane::kRaft); }},
        {"cut requests and maps to", [&] { CutLaneTo(node, Lane::kActors); }},
        {"pause the parent on", [&] { PauseReplica(node, parent); }},
        {"add a node beside", [&] { AddNode(); }},
    };
    const auto& [name, inject] = faults[random_.Below(std::size(faults))];
    findings_.Note(absl::StrCat(name, " ", node));
    inject();
  }

  void CutLaneTo(const std::string& node, Lane lane) {
    for (const std::string& from : nodes_) cluster_.network().CutLane(from + ":7101", node + ":7101", lane);
  }

  // The node hears of the children, and of the new map, before its own replica has divided.
  void PauseReplica(const std::string& node, ShardId shard) {
    if (!cluster_.up(node)) return;
    const auto replica = cluster_.node(node)->system().Lookup<Replica>(ReplicaName(shard, node));
    if (!replica.ok()) return;
    cluster_.simulator().Pause(cluster_.number(node), replica->id().value);
    cluster_.After(Milliseconds(random_.Below(5000)),
                   [this, node, id = replica->id().value] { cluster_.simulator().Resume(cluster_.number(node), id); });
  }

  void AddNode() {
    if (nodes_.size() == 3) cluster_.Start(nodes_.emplace_back("n4"));
  }

  void Heal() {
    cluster_.Heal();
    for (const std::string& node : nodes_) cluster_.Start(node);
  }

  void Drain() {
    stopping_ = true;
    Await("a client is stuck", [this] { return running_ == 0; });
    if (!ok()) return;
    if (const std::string wrong = cluster_.FinishSplits(); !wrong.empty()) return findings_.Fail("split", wrong);
    if (!cluster_.Eventually([this] { return FindUnfinished().empty(); })) findings_.Fail("end", FindUnfinished());
  }

  std::string FindUnfinished() {
    const absl::StatusOr<std::vector<std::string>> rows = cluster_.Keys(SystemKind::kTxn);
    if (!rows.ok()) return rows.status().ToString();
    for (const std::string& row : *rows) {
      if (!row.starts_with("f/")) return row + " is left";
    }
    return DifferenceFromMap(cluster_.AnyNode().map(), cluster_.disks_by_node());
  }

  Task<absl::Status> Repeat(Caller& caller, const SplitClient& client) {
    for (bool last = false; !last;) {
      last = stopping_;
      const int splits = cluster_.splits();
      const absl::Status status = co_await client.run(caller, ledger_);
      if (!status.ok()) co_return status;
      if (!with_faults_ && !caller.errors().empty()) co_return caller.errors().front();
      coverage_[client.name] += cluster_.splits() > splits;
      co_await caller.Sleep(Milliseconds(caller.random().Below(100)));
    }
    co_return absl::OkStatus();
  }

  Caller& NewCaller() {
    Caller& caller = callers_.emplace_back(cluster_, executor_, env_, static_cast<int>(callers_.size()));
    caller.Roam(/*nodes=*/4);
    return caller;
  }

  void Spawn(const char* name, Task<absl::Status> task) {
    ++running_;
    runner_.Start(std::move(task), cluster_.Now() + absl::Hours(1)).Then([this, name](const absl::Status& status) {
      if (!status.ok()) findings_.Fail(name, status.ToString());
      --running_;
    });
  }

  // Returns the number of shards after it.
  int OrderSplit() {
    const int shards = cluster_.shards + std::min(cluster_.splits() + 1, kSplits);
    cluster_.RequestShards(shards);
    return shards;
  }

  void AwaitPublished(int shards) {
    const auto has_map = [&](const std::string& node) { return cluster_.node(node)->map().shards() >= shards; };
    Await("a split does not finish under load", [&] { return std::ranges::any_of(cluster_.ReadyNodes(), has_map); });
  }

  void Await(const char* otherwise, const std::function<bool()>& condition) {
    if (!cluster_.Eventually([&] { return !ok() || condition(); }, absl::Minutes(1)))
      findings_.Fail("progress", otherwise, "; ", cluster_.CheckSplits());
  }

  bool ok() const { return findings_.status().ok(); }
  std::string DrawNode() { return nodes_[random_.Below(nodes_.size())]; }
  void RunForUpTo(Duration longest) { cluster_.RunFor(longest * random_.Below(1000) / 1000); }

  const bool with_faults_;
  SplitCoverage& coverage_;
  const Environment env_{.timeout_s = 4};
  std::vector<std::string> nodes_ = {"n1", "n2", "n3"};
  SplitLedger ledger_;
  int running_ = 0;
  bool stopping_ = false;
  App app_;

  ActorCluster cluster_;
  Random random_ = cluster_.simulator().StreamFor("split trial");
  Findings findings_{cluster_.simulator(), /*recovery=*/absl::ZeroDuration()};
  DeterministicExecutor executor_{cluster_.simulator(), kCallersMachine};
  std::deque<Caller> callers_;
  ActorSystem system_{executor_};
  const TaskRunner runner_{system_, /*capacity=*/64};
};

}  // namespace

absl::Status CheckSplitsUnderLoad(uint64_t seed, bool with_faults, SplitCoverage& coverage) {
  return SplitTrial(seed, with_faults, coverage).Run();
}

}  // namespace troupe::sim
