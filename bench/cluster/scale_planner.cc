#include <algorithm>
#include <array>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/cluster/benchmarks.h"
#include "kvstore/placement/leader_planner.h"
#include "kvstore/placement/planner.h"
#include "kvstore/placement/reconcile.h"

namespace troupe {
namespace {

struct ZoneLayout {
  const char* name;
  uint32_t (*zone_of)(uint32_t node);
};

constexpr std::array<ZoneLayout, 4> kZoneLayouts = {{
    {"no_zones", [](uint32_t) { return 0U; }},
    {"three_zones", [](uint32_t node) { return node % 3; }},
    // 10 %, 20 % and 70 % of the nodes, so that most moves that would even out the load are forbidden.
    {"uneven_zones", [](uint32_t node) { return node % 10 == 0  ? 0U
                                                : node % 10 < 3 ? 1U
                                                                : 2U; }},
    {"fifty_zones", [](uint32_t node) { return node % 50; }},
}};

// The planner's input, for a cluster in which moves take no time.
struct SyntheticCluster {
  SyntheticCluster(ShardId shards, const ZoneLayout& zones) : layout(zones) {
    map = FoundingMap({.shards = shards}, Profile(1));
    conditions.liveness[1] = Liveness::kUp;
  }

  NodeProfile Profile(uint32_t node) const {
    return {.id = absl::StrCat(node), .name = absl::StrCat("n", node), .zone = absl::StrCat("z", layout.zone_of(node))};
  }

  void GrowTo(uint32_t nodes) {
    for (uint32_t node = map.last_node_number + 1; node <= nodes; ++node) {
      AdmitNodes(map, {Profile(node)});
      conditions.liveness[node] = Liveness::kUp;
    }
  }

  void SettleAt(uint32_t nodes) {
    GrowTo(nodes);
    for (const ReplicaMove& move : PlanMoves(map, conditions)) {
      ClusterMap::Group& group = map.groups.at(move.shard);
      if (move.from != 0) std::erase(group.target, group.ReplicaOn(move.from));
      if (move.to != 0) group.target.push_back(map.NewReplicaId(move.to));
      group.members = group.target;
    }
    BalanceLeaders(map, conditions);
  }

  const ZoneLayout& layout;
  ClusterMap map;
  NodeConditions conditions;
};

struct PlannerScenario {
  const char* name;
  void (*prepare)(SyntheticCluster& cluster, uint32_t nodes);
};

constexpr std::array<PlannerScenario, 8> kPlannerScenarios = {{
    {"join",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(nodes - 1);
       cluster.GrowTo(nodes);
     }},
    {"growth from one node", [](SyntheticCluster& cluster, uint32_t nodes) { cluster.GrowTo(nodes); }},
    {"growth from five nodes with five replicas",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.map.replication_factor = 5;
       cluster.SettleAt(5);
       cluster.GrowTo(nodes);
     }},
    {"growth from three nodes",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(3);
       cluster.GrowTo(nodes);
     }},
    {"from three replicas to five",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(nodes);
       cluster.map.replication_factor = 5;
     }},
    {"failure of a third",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(nodes);
       for (uint32_t node = 3; node <= nodes; node += 3) cluster.conditions.liveness[node] = Liveness::kFailed;
     }},
    {"decommission of half",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(nodes);
       for (uint32_t i = 0; i < nodes / 2; ++i) cluster.map.nodes[i].state = ClusterMap::NodeState::kDecommissioning;
     }},
    {"skewed leaders",
     [](SyntheticCluster& cluster, uint32_t nodes) {
       cluster.SettleAt(nodes);
       for (auto& [shard, group] : cluster.map.groups) group.leader = std::ranges::min(group.target);
     }},
}};

struct PlannerTimes {
  double plan_ms = 0;
  double reconcile_ms = 0;
};

// The medians of three calls.
PlannerTimes TimePlanner(const SyntheticCluster& cluster) {
  std::vector<double> plan_ms;
  std::vector<double> reconcile_ms;
  for (int i = 0; i < 3; ++i) {
    ClusterMap next = cluster.map;
    const absl::Time start = absl::Now();
    PlanMoves(cluster.map, cluster.conditions);
    const absl::Time planned = absl::Now();
    Reconcile(next, cluster.conditions, {});
    reconcile_ms.push_back(absl::ToDoubleMilliseconds(absl::Now() - planned));
    plan_ms.push_back(absl::ToDoubleMilliseconds(planned - start));
  }
  return {SpreadOf(plan_ms).median, SpreadOf(reconcile_ms).median};
}

}  // namespace

absl::Status MeasurePlanner(const BenchRun& run) {
  for (const ZoneLayout& layout : kZoneLayouts) {
    const std::string prefix = absl::StrCat("planner.", layout.name);
    PlannerTimes worst;
    const char* slowest = "";
    for (const PlannerScenario& scenario : kPlannerScenarios) {
      if (run.stop) return absl::CancelledError("interrupted");
      SyntheticCluster cluster(run.config.quick ? 64 : 1024, layout);
      scenario.prepare(cluster, run.config.quick ? 20 : 200);
      const PlannerTimes times = TimePlanner(cluster);
      if (&scenario == &kPlannerScenarios.front()) {
        run.results.Add(prefix + ".join.plan_ms", times.plan_ms, "ms");
        run.results.Add(prefix + ".join.reconcile_ms", times.reconcile_ms, "ms");
      }
      if (times.reconcile_ms > worst.reconcile_ms) slowest = scenario.name;
      worst = {std::max(worst.plan_ms, times.plan_ms), std::max(worst.reconcile_ms, times.reconcile_ms)};
    }
    run.results.Add(prefix + ".worst.plan_ms", worst.plan_ms, "ms");
    run.results.Add(prefix + ".worst.reconcile_ms", worst.reconcile_ms, "ms");
    std::cerr << "  the slowest scenario: " << slowest << "\n";
  }
  return absl::OkStatus();
}

}  // namespace troupe
