#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "bench/cluster/benchmarks.h"
#include "bench/cluster/checked_load.h"
#include "bench/cluster/half_load.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"

namespace troupe {
namespace {

constexpr int kReplicasPerShard = 3;
constexpr absl::Duration kEventsTimeout = absl::Seconds(10);

int ShardsOf(const BenchConfig& config) { return config.quick ? 8 : 64; }

// The replicas that an event such as "begins to move from n1, n2, n3 to n1, n2, n4" creates. The map group is left out.
int NewReplicasIn(const KvApi::EventView& event) {
  absl::string_view text = event.text;
  if (!absl::StartsWith(event.subject, "shard/") || !absl::ConsumePrefix(&text, "begins to move from ")) return 0;
  const std::pair<std::string, std::string> sides = absl::StrSplit(text, " to ");
  const std::set<std::string> before = absl::StrSplit(sides.first, ", ");
  const std::set<std::string> after = absl::StrSplit(sides.second, ", ");
  return static_cast<int>(
      std::ranges::count_if(after, [&](const std::string& name) { return !before.contains(name); }));
}

absl::StatusOr<int> CountMovesSince(Client& client, std::string page_token) {
  int moves = 0;
  while (true) {
    const absl::StatusOr<KvApi::EventPage> page = client.ListEvents({.page_token = page_token}, kEventsTimeout);
    if (!page.ok()) return page.status();
    if (!page->unreachable_nodes.empty()) {
      return absl::UnavailableError(
          absl::StrCat("cannot count the moves: no events from ", page->unreachable_nodes[0]));
    }
    if (page->events.empty()) return moves;
    for (const KvApi::EventView& event : page->events) moves += NewReplicasIn(event);
    page_token = page->next_page_token;
  }
}

// Returns the number of shard replicas that began to move until the cluster was balanced again.
absl::StatusOr<int> Grow(
    TroupeCluster& cluster, const std::function<void()>& on_poll = [] {}) {
  Client client(cluster.endpoints(), {.ordered_endpoints = true});
  const absl::StatusOr<KvApi::EventPage> before = client.ListEvents({.page_size = 1}, kEventsTimeout);
  if (!before.ok()) return before.status();
  on_poll();
  if (absl::Status started = cluster.AddNodes(1); !started.ok()) return started;
  if (absl::Status balanced = cluster.AwaitBalance(on_poll); !balanced.ok()) return balanced;
  return CountMovesSince(client, before->next_page_token);
}

// The differences between the nodes with the most and the fewest replicas, and leaders.
void ReportSpread(const std::string& prefix, const cluster::v1::Placement& placement, Results& results) {
  std::vector<double> replicas;
  std::vector<double> leaders;
  for (const cluster::v1::NodePlacement& node : placement.nodes()) {
    if (node.state() == cluster::v1::NODE_PLACEMENT_STATE_REMOVED) continue;
    replicas.push_back(node.replicas());
    leaders.push_back(node.leaders());
  }
  results.Add(prefix + ".replica_spread", std::ranges::max(replicas) - std::ranges::min(replicas), "1");
  results.Add(prefix + ".leader_spread", std::ranges::max(leaders) - std::ranges::min(leaders), "1");
}

// The original nodes leave, so the cluster also loses its founder and the client two of its endpoints.
absl::Status GrowAndShrink(TroupeCluster& cluster, int shards, Results& results) {
  for (const int nodes : {4, 5}) {
    const absl::StatusOr<int> moves = Grow(cluster);
    if (!moves.ok()) return moves.status();
    const int minimum = shards * kReplicasPerShard / nodes;
    const std::string prefix = absl::StrCat("resize.to_", nodes);
    results.Add(prefix + ".moves", *moves, "1");
    results.Add(prefix + ".moves.ratio", static_cast<double>(*moves) / minimum, "x");
    ReportSpread(prefix, cluster.placement(), results);
  }
  for (int i = 0; i < 2; ++i) {
    if (absl::Status left = cluster.Decommission(0); !left.ok()) return left;
  }
  ReportSpread("resize.to_3", cluster.placement(), results);
  return absl::OkStatus();
}

struct RebalanceCost {
  double seconds = 0;
  double peak_mib = 0;    // the largest resident memory of a node
  double growth_mib = 0;  // the most that a node's memory grew
};

absl::Status RebalanceKilobyteKeys(const BenchRun& run, size_t keys, const std::string& prefix, RebalanceCost& cost) {
  TroupeCluster cluster(run, {.shards = ShardsOf(run.config)});
  if (absl::Status started = cluster.StartBalanced(); !started.ok()) return started;
  CheckedLoad load(cluster.endpoints(), keys, /*value_bytes=*/1000, run.stop);
  if (absl::Status filled = load.Fill(); !filled.ok()) return filled;
  std::map<size_t, double> first_mib;  // by node
  const auto sample_memory = [&] {
    for (size_t node = 0; node < cluster.size(); ++node) {
      const double mib = ResidentMib(cluster.pid(node));
      cost.peak_mib = std::max(cost.peak_mib, mib);
      cost.growth_mib = std::max(cost.growth_mib, mib - first_mib.try_emplace(node, mib).first->second);
    }
  };
  const absl::Time start = absl::Now();
  if (const absl::StatusOr<int> moves = Grow(cluster, sample_memory); !moves.ok()) return moves.status();
  cost.seconds = absl::ToDoubleSeconds(cluster.replicas_placed() - start);
  run.results.Add(prefix + ".s", cost.seconds, "s");
  run.results.Add(prefix + ".peak_mib", cost.peak_mib, "MiB");
  run.results.Add(prefix + ".growth_mib", cost.growth_mib, "MiB");
  return ReportWrongKeys(prefix, load, run.results);
}

}  // namespace

absl::Status MeasureResize(const BenchRun& run) {
  TroupeCluster cluster(run, {.shards = ShardsOf(run.config)});
  if (absl::Status started = cluster.StartBalanced(); !started.ok()) return started;
  const HalfLoadCase measured{.prefix = "resize", .phase = "moving", .keys = run.config.quick ? 2'000U : 100'000U};
  const auto resize = [&] { return GrowAndShrink(cluster, ShardsOf(run.config), run.results); };
  return MeasureAtHalfLoad(run, cluster.endpoints(), measured, resize).status();
}

absl::Status MeasureDataSizes(const BenchRun& run) {
  const auto measure = [&](size_t keys, const std::string& prefix, RebalanceCost& cost) {
    return run.InNewDirectory([&](const BenchRun& here) { return RebalanceKilobyteKeys(here, keys, prefix, cost); });
  };
  const size_t keys = run.config.quick ? 200 : 20'000;
  RebalanceCost small;
  RebalanceCost large;
  if (absl::Status status = measure(keys, "data.small", small); !status.ok()) return status;
  if (absl::Status status = measure(10 * keys, "data.large", large); !status.ok()) return status;
  run.results.Add("data.time.ratio", large.seconds / small.seconds, "x");
  run.results.Add("data.extra_peak_mib", large.peak_mib - small.peak_mib, "MiB");
  run.results.Add("data.extra_growth_mib", large.growth_mib - small.growth_mib, "MiB");
  return absl::OkStatus();
}

}  // namespace troupe
