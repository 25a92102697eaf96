// Joins, decommissions, drains and automatic replacements, mixed with crashes, pauses and partitions. The history must
// be linearizable, move_checker.h must find nothing, and the cluster must end balanced. The second build of this file
// plants bugs, and wants each to be found by the check that is made for it.
#include <algorithm>
#include <iostream>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/linearizability.h"
#include "tests/sim/harness/move_checker.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

#ifdef TROUPE_MUTANTS
#include <stdexcept>

#include "kvstore/raft/broken.h"
#include "tests/mutants/replica.h"
#endif

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;

constexpr int kNodes = 7;
constexpr int kKeys = 24;
constexpr Duration kLength = Seconds(14);
constexpr Duration kRecovery = Seconds(90);

std::string NameOf(uint64_t index) { return absl::StrCat("n", index + 1); }

// What the runs exercised.
struct Coverage {
  size_t acknowledged = 0;
  size_t erased = 0;
  size_t splits = 0;
  size_t decommissioned = 0;
  size_t replaced = 0;
  size_t returned = 0;  // lost nodes that a group of one or two voters could not do without
};

class ScaleTrial {
 public:
  ScaleTrial(uint64_t seed, Coverage& coverage)
      : cluster_(seed),
        random_(cluster_.simulator().StreamFor("scale-out")),
        coverage_(coverage),
        calm_(seed % 8 == 0),
        zoned_(seed % 3 == 0),
        replicas_(seed % 7 == 5   ? 1
                  : seed % 7 == 6 ? 5
                                  : 3) {
    cluster_.shards = 6;
    cluster_.joins_any_node = true;
    cluster_.network().model().loss = calm_ ? 0 : seed % 2 * 50;
    cluster_.slow_disks = !calm_;
    cluster_.max_log_bytes = 2048;
    if (seed % 4 == 1) cluster_.snapshot_rate = 4 << 10;  // transfers take long enough to be interrupted
    cluster_.placement = [this](const std::string& node) {
      return PlacementSettings{.zone = zoned_ ? absl::StrCat("z", node.back() % 3) : "",
                               .replace_after = Seconds(3),
                               .replication_factor = replicas_};
    };
    cluster_.verbs = {{"decommission", [this](const PlanLine& line) { Decommission(line.node); }},
                      {"drain", [this](const PlanLine& line) { Drain(line.node, !line.arguments.empty()); }},
                      {"lose", [this](const PlanLine& line) { Lose(line.node); }},
                      {"delay-map", [this](const PlanLine& line) { DelayMap(line.node); }},
                      {"start", [this](const PlanLine& line) { Start(line.node); }}};
  }

  SimCluster& cluster() { return cluster_; }

  // The first thing that is wrong, after the name of the check that has found it; empty if all is well.
  std::string Run() {
    if (calm_) checker_.RequireVoters(replicas_);
    Watch();
    cluster_.SplitAtRandom(kLength);
    std::vector<Operation> history = cluster_.Run(DrawScalePlan());
    coverage_.splits += cluster_.splits();
    cluster_.Heal();
    std::string unsettled = AwaitBalance();
    if (!unsettled.empty() && !lost_.empty() && checker_.NeedsNode(lost_number_)) {
      lost_.clear();
      ++coverage_.returned;
      unsettled = AwaitBalance();
    }
    if (!checker_.finding().empty()) return checker_.finding();
    if (!unsettled.empty()) return unsettled;
    Plan reads;
    for (int i = 0; i < kKeys; ++i) reads.push_back({Seconds(0), AnyReadyNode(), "get", {absl::StrCat("key", i)}});
    for (Operation& read : cluster_.Run(reads)) {
      if (!read.status.ok() && !absl::IsNotFound(read.status)) return "liveness: " + read.status.ToString();
      history.push_back(std::move(read));
    }
    for (const absl::Status& checked : {CheckLinearizable(history), CheckRegisters(history)}) {
      if (!checked.ok()) return absl::StrCat("history: ", checked.message());
    }
    coverage_.acknowledged += std::ranges::count_if(history, [](const Operation& each) { return each.status.ok(); });
    coverage_.erased += checker_.erased();
    coverage_.decommissioned += leaving_.size();
    coverage_.replaced += !lost_.empty();
    return "";
  }

 private:
  Duration Moment(Duration from = Seconds(0)) {
    return from + Milliseconds(random_.Below(static_cast<uint64_t>(absl::ToInt64Milliseconds(kLength - from))));
  }
  std::string AnyNode() { return NameOf(random_.Below(kNodes)); }

  Plan DrawScalePlan() {
    const int faults = calm_ ? 0 : 1;
    Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"), {.nodes = kNodes,
                                                                  .requests = 300,
                                                                  .keys = kKeys,
                                                                  .length = kLength,
                                                                  .crashes = 5 * faults,
                                                                  .cuts = 2 * faults,
                                                                  .freezes = faults});
    std::erase_if(plan, [](const PlanLine& line) { return line.at > kLength || line.verb == "list"; });
    // The first three nodes begin, and the others join later.
    for (PlanLine& line : plan) {
      if (line.at == Seconds(0) && line.node > "n3") line.at = Moment(Seconds(1)) * 0.7;
    }
    for (uint32_t i = 0; i < (replicas_ == 5 ? 1 : 2); ++i)
      plan.push_back({Moment(Seconds(3)), AnyNode(), "decommission"});
    const std::string drained = AnyNode();
    const Duration drained_at = Moment(Seconds(2));
    plan.push_back({drained_at, drained, "drain"});
    plan.push_back({Moment(drained_at), drained, "drain", {"undo"}});
    if (!calm_) {
      if (replicas_ > 1) plan.push_back({Moment(Seconds(4)), AnyNode(), "lose"});
      for (int i = 0; i < 2; ++i) plan.push_back({Moment(), AnyNode(), "delay-map"});
    }
    std::ranges::stable_sort(plan, {}, &PlanLine::at);
    return plan;
  }

  void After(Duration delay, std::function<void()> action) {
    cluster_.simulator().At(cluster_.simulator().Now() + delay, /*node=*/0, Simulator::Kind::kEvent, std::move(action));
  }

  // A node that has just erased a replica is the one whose saved map is most likely to name it still.
  void Watch() {
    for (const std::string& node : checker_.Look(cluster_.disks_by_node())) {
      if (calm_ || settling_ || !random_.PerMille(150)) continue;
      cluster_.Kill(node);
      After(Milliseconds(random_.Below(500)), [this, node] { Start(node); });
    }
    After(Milliseconds(calm_ ? 2 : settling_ ? 100 : 20), [this] { Watch(); });
  }

  void Start(const std::string& node) {
    const bool is_removed = cluster_.left(node) || absl::StrContains(cluster_.refused(node), "was decommissioned");
    if (node != lost_ && !is_removed) cluster_.Start(node);
  }

  void Lose(const std::string& node) {
    if (!cluster_.ready(node)) return;
    const ClusterMap map = cluster_.node(node)->map();
    const ClusterMap::Node* self = map.Find(cluster_.node(node)->identity().id);
    if (self == nullptr) return;
    lost_ = node;
    lost_number_ = self->number;
    cluster_.Kill(node);
  }

  // The node's replicas go on, and may lead, with a map that gets older.
  void DelayMap(const std::string& node) {
    for (int i = 0; i < kNodes; ++i) cluster_.network().CutLane(NameOf(i) + ":7101", node + ":7101", Lane::kActors);
    After(Milliseconds(random_.Below(4000)), [this] { cluster_.Heal(); });
  }

  std::string AnyReadyNode() {
    const uint64_t first = random_.Below(kNodes);
    for (int i = 0; i < kNodes; ++i) {
      std::string node = NameOf((first + i) % kNodes);
      if (cluster_.ready(node) && !leaving_.contains(node)) return node;
    }
    return "";
  }

  void Decommission(const std::string& node) {
    const std::string via = AnyReadyNode();
    if (via.empty()) return;
    cluster::v1::DecommissionNodeRequest request;
    request.set_name(node);
    cluster_.node(via)->placement_service().DecommissionNode(request, Seconds(5), [this, node](const auto& response) {
      if (response.ok()) leaving_.insert(node);
    });
  }

  void Drain(const std::string& node, bool undo) {
    const std::string via = AnyReadyNode();
    if (via.empty()) return;
    cluster::v1::DrainNodeRequest request;
    request.set_name(node);
    request.set_undo(undo);
    cluster_.node(via)->placement_service().DrainNode(request, Seconds(5), [](const auto&) {});
  }

  // Returns what is still wrong when the time is up.
  std::string AwaitBalance() {
    settling_ = true;
    std::string wrong;
    for (const Instant deadline = cluster_.simulator().Now() + kRecovery; cluster_.simulator().Now() < deadline;) {
      for (int i = 0; i < kNodes; ++i) Start(NameOf(i));
      cluster_.simulator().RunFor(Seconds(1));
      wrong = Imbalance();
      if (wrong.empty() || !checker_.finding().empty()) break;
    }
    return wrong;
  }

  std::string Imbalance() {
    const std::string via = AnyReadyNode();
    if (via.empty()) return "liveness: no node is ready";
    std::optional<absl::StatusOr<cluster::v1::Placement>> answer;
    cluster_.node(via)->placement_service().GetPlacement({}, Seconds(5), [&](auto response) { answer = response; });
    cluster_.simulator().RunUntil([&] { return answer.has_value(); }, Seconds(10));
    if (!answer->ok()) return "liveness: " + answer->status().ToString();
    const cluster::v1::Placement& placement = **answer;
    if (!placement.balanced() || !cluster_.up(via)) return "liveness: not balanced: " + placement.DebugString();
    std::multiset<uint32_t> loads;
    for (const cluster::v1::NodePlacement& node : placement.nodes()) {
      const bool removed = node.state() == cluster::v1::NODE_PLACEMENT_STATE_REMOVED;
      if (leaving_.contains(node.name()) && !removed) return "liveness: " + node.name() + " does not leave";
      if (node.state() == cluster::v1::NODE_PLACEMENT_STATE_DRAINING) Drain(node.name(), /*undo=*/true);
      if (node.name() == lost_ || removed) continue;
      if (!node.alive() || node.state() != cluster::v1::NODE_PLACEMENT_STATE_ACTIVE) return "liveness: " + node.name();
      loads.insert(node.replicas());
    }
    if (placement.nodes_size() < kNodes) return "liveness: not all nodes have joined";
    if (!zoned_ && *loads.rbegin() - *loads.begin() > 1) return "balance: " + placement.DebugString();
    DisksByNode running = cluster_.disks_by_node();
    std::erase_if(running, [this](const auto& each) { return !cluster_.up(each.first); });
    const ClusterMap map = cluster_.node(via)->map();
    if (map.groups.begin()->second.target.size() != replicas_) return "liveness: the replication factor is not met";
    if (std::string wrong = cluster_.CheckSplits(); !wrong.empty()) return wrong;
    return DifferenceFromMap(map, running);
  }

  std::set<std::string> leaving_;  // it outlives the cluster, whose end answers requests
  SimCluster cluster_;
  Random random_;
  Coverage& coverage_;
  const bool calm_;  // no faults
  const bool zoned_;
  const uint32_t replicas_;
  MoveChecker checker_;
  bool settling_ = false;
  std::string lost_;  // a node that does not come back
  uint32_t lost_number_ = 0;
};

#ifndef TROUPE_MUTANTS
TEST(ScaleOutTest, HistoriesAreLinearizableAndTheClusterEndsBalanced) {
  constexpr uint64_t kDefaultSeeds = 24;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  const uint64_t count = seeds.size();
  Coverage coverage;
  for (const uint64_t seed : seeds) {
    EXPECT_EQ(ScaleTrial(seed, coverage).Run(), "") << ReplayCommand(seed);
  }
  std::cout << count << " seeds, " << coverage.acknowledged << " operations, " << coverage.erased
            << " replicas erased, " << coverage.decommissioned << " decommissions, " << coverage.replaced
            << " nodes replaced, " << coverage.returned << " that had to return, " << coverage.splits << " splits\n";
  if (count < kDefaultSeeds) return;
  EXPECT_GT(coverage.acknowledged, 50 * count);
  EXPECT_GT(coverage.erased, 5 * count);
  EXPECT_GT(coverage.decommissioned, count / 3);
  EXPECT_GT(coverage.splits, count / 2);
  EXPECT_GT(coverage.replaced, count / 4);
}

Operation Call(int called_ms, int returned_ms, const char* verb, const std::string& value) {
  Operation operation{.line = {.verb = verb, .arguments = {"key", value}}, .result = value};
  operation.called = Instant() + Milliseconds(called_ms);
  operation.returned = Instant() + Milliseconds(returned_ms);
  return operation;
}

TEST(LinearizabilityTest, ReadsDuringOneWriteMustNotGoBackInTime) {
  const Operation old_value = Call(0, 1, "set", "a"), slow_write = Call(2, 9, "set", "b");
  EXPECT_TRUE(CheckLinearizable({old_value, slow_write, Call(3, 4, "get", "a"), Call(5, 6, "get", "b")}).ok());
  EXPECT_FALSE(CheckLinearizable({old_value, slow_write, Call(3, 4, "get", "b"), Call(5, 6, "get", "a")}).ok());
}

TEST(LinearizabilityTest, OnlyAWriteWithAnUnknownOutcomeMayTakeEffectLate) {
  Operation write = Call(2, 3, "set", "b");
  const auto check = [&] { return CheckLinearizable({write, Call(4, 5, "set", "a"), Call(6, 7, "get", "b")}); };
  EXPECT_FALSE(check().ok());
  write.status = absl::UnavailableError("nothing was done");
  EXPECT_FALSE(check().ok());
  write.status = absl::UnknownError("");
  EXPECT_TRUE(check().ok());
}
#else
// Tries a seed that is known to find the bug, and after a change of the code, others.
void ExpectFound(const char* check, uint64_t known_seed, const std::function<void(SimCluster&)>& plant) {
  raft::SetBrokenHandler([](const char* reason) { throw std::runtime_error(reason); });
  for (uint64_t i = 0; i <= 200; ++i) {
    Coverage coverage;
    const uint64_t seed = i == 0 ? known_seed : i;
    ScaleTrial trial(seed, coverage);
    plant(trial.cluster());
    const std::string found = trial.Run();
    planted_replica_mutant = ReplicaMutant::kNone;
    if (!absl::StartsWith(found, check)) continue;
    std::cout << "seed " << seed << ": " << found << "\n";
    return;
  }
  ADD_FAILURE() << "the check \"" << check << "\" found nothing";
}

TEST(PlantedScaleOutBugsTest, AStaleEpoch) {
  ExpectFound("epoch", 3, [](SimCluster&) { planted_replica_mutant = ReplicaMutant::kAcceptsStaleTarget; });
}

TEST(PlantedScaleOutBugsTest, RemovalBeforePromotion) {
  ExpectFound("promotion", 8, [](SimCluster&) { planted_replica_mutant = ReplicaMutant::kRemovesBeforePromoting; });
}

TEST(PlantedScaleOutBugsTest, AMissingTombstone) {
  ExpectFound("tombstone", 1, [](SimCluster& cluster) { cluster.make_disk = NewMemoryDiskWithoutTombstones; });
}
#endif

}  // namespace
}  // namespace troupe::sim
