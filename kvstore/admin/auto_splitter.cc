#include "kvstore/admin/auto_splitter.h"

#include <algorithm>
#include <climits>
#include <set>
#include <string>

#include "kvstore/admin/node_reporter.h"
#include "kvstore/admin/split_report.h"
#include "kvstore/placement/operator_changes.h"
#include "kvstore/store/fan_in.h"
#include "kvstore/store/store.h"

namespace troupe {
namespace {

constexpr Duration kSurveyInterval = absl::Seconds(10);
constexpr Duration kSplitPollInterval = absl::Milliseconds(100);
constexpr Duration kDeferredPollInterval = absl::Seconds(1);
constexpr Duration kAutoSplitTimeout = absl::Seconds(5);
// Measuring a shard reads some of its rows.
constexpr int kMaxMeasuredShards = 7;

struct ClusterSurvey {
  ClusterSize size;
  std::set<std::string> releases;

  // A plan would end the balance, which the script of a rolling upgrade may wait for.
  bool RunsOneRelease() const { return releases.size() == 1; }
};
using SurveyAnswers = std::shared_ptr<FanIn<ClusterSurvey>>;

// A node that does not answer is not counted, and neither are the others' cores then.
void SurveyNodes(Cluster& cluster, const ClusterMap& map, const NodeConditions& conditions,
                 const SurveyAnswers& answers) {
  for (const ClusterMap::Node& node : map.nodes) {
    if (!node.Stores() || (!conditions.IsUp(node.number) && !map.HasReplicas(node))) continue;
    const auto record = [answers](const absl::StatusOr<cluster::v1::NodeDescription>& answer) {
      answers->Update([&](ClusterSurvey& survey) {
        const int cores = answer.ok() ? static_cast<int>(answer->capacity().processors()) : 0;
        survey.size.fewest_cores = std::min(survey.size.fewest_cores, cores);
        if (!answer.ok()) return;
        ++survey.size.storage_nodes;
        survey.size.busy_cores = std::max<double>(survey.size.busy_cores, answer->load().cpu());
        survey.size.busiest_replicas.push_back(answer->load().busiest_replica());
        survey.releases.insert(answer->info().version());
      });
    };
    // A node that is down may share its name with one that is up.
    const absl::StatusOr<Address<NodeReporter>> reporter = cluster.Lookup<NodeReporter>(ReporterName(node.name));
    if (reporter.ok() && conditions.IsUp(node.number)) {
      reporter->Ask(DescribeNode{}, kAutoSplitTimeout).Then(record);
    } else {
      record(absl::UnavailableError("the node is down"));
    }
  }
}

// A shard that is not measured counts as empty.
void SurveyShards(Cluster& cluster, const ClusterMap& map, const SurveyAnswers& answers) {
  const int measured = std::min(map.shards(), kMaxMeasuredShards);
  answers->Update([&](ClusterSurvey& survey) { survey.size.shard_bytes.resize(measured); });
  for (int i = 0; i < measured; ++i) {
    const ShardId shard = map.shard_map().ShardAt(i * map.shards() / measured);
    const std::string& holder = map.Find(NodeOf(map.groups.at(shard).leader))->name;
    const absl::StatusOr<Address<Store>> store = cluster.Lookup<Store>(StoreName(holder));
    if (!store.ok()) continue;
    store->Ask(GetStorageStats{{shard}}, kAutoSplitTimeout).Then([answers, i](const absl::StatusOr<StateStats>& stats) {
      if (!stats.ok()) return;
      answers->Update([&](ClusterSurvey& survey) { survey.size.shard_bytes[i] = stats->approximate_bytes; });
    });
  }
}

uint64_t LeastCapacity(const ClusterMap& map, const NodeConditions& conditions) {
  uint64_t least = UINT64_MAX;
  for (const auto& [node, space] : conditions.space) {
    if (map.Find(node)->Stores() && space->spare_bytes.has_value()) least = std::min(least, space->capacity_bytes);
  }
  return least;
}

Future<ClusterSurvey> SurveyCluster(Cluster& cluster, const ClusterMap& map, const NodeConditions& conditions) {
  auto [survey, reply] = MakeFuture<ClusterSurvey>();
  const auto answers = std::make_shared<FanIn<ClusterSurvey>>(
      ClusterSurvey{.size = {.fewest_cores = INT_MAX, .least_capacity = LeastCapacity(map, conditions)},
                    .releases = {}},
      [reply = std::move(reply)](ClusterSurvey all) mutable { reply(std::move(all)); });
  SurveyNodes(cluster, map, conditions, answers);
  SurveyShards(cluster, map, answers);
  return std::move(survey);
}

Future<bool> MaySplitNow(const PlacementObserver& observer) {
  auto [allowed, reply] = MakeFuture<bool>();
  observer.Observe(kAutoSplitTimeout, [reply = std::move(reply)](const PlacementSnapshot& snapshot) mutable {
    reply(!WhySplitsAreDeferred(snapshot).has_value());
  });
  return std::move(allowed);
}

}  // namespace

void AutoSplitter::Started(Context& context) { context.After(kSurveyInterval, AutoSplitTick{}); }

void AutoSplitter::Handle(AutoSplitTick, Context& context) {
  const std::shared_ptr<const ClusterMap> map = host_.routes.shared_map();
  const bool active = *host_.leads_map && map->auto_split && !map->paused;
  const bool ordered = map->ShardsWanted() > map->shards() || map->SplittingShard().has_value();
  if (active && !ordered && map->ShardsPlanned() == map->shards()) return Plan(*map, context);
  need_ = {};
  if (active && !ordered) return OrderNextSplit(context);
  context.After(active ? kSplitPollInterval : kSurveyInterval, AutoSplitTick{});
}

void AutoSplitter::Plan(const ClusterMap& map, Context& context) {
  auto decide = [this, context, shards = map.shard_map()](const absl::StatusOr<ClusterSurvey>& survey) mutable {
    const int needed = survey.ok() && survey->RunsOneRelease() ? ShardsForCluster(shards, survey->size) : shards.size();
    const int planned = need_.Observe(shards.size(), needed, context.Now());
    if (planned == shards.size()) {
      context.After(kSurveyInterval, AutoSplitTick{});
      return;
    }
    const auto plan = [planned](ClusterMap& next) {
      if (next.auto_split) next.planned_shards = std::max(next.planned_shards, planned);
      return absl::OkStatus();
    };
    Await(host_.service.ChangeMap(plan, kAutoSplitTimeout), context);
  };
  context.Then(SurveyCluster(host_.cluster, map, host_.observer.Conditions(map)), std::move(decide));
}

void AutoSplitter::OrderNextSplit(Context& context) {
  context.Then(MaySplitNow(host_.observer), [this, context](const absl::StatusOr<bool>& allowed) mutable {
    if (!allowed.value_or(false)) {
      context.After(kDeferredPollInterval, AutoSplitTick{});
      return;
    }
    Await(host_.service.ChangeMap(OrderPlannedSplit, kAutoSplitTimeout), context);
  });
}

void AutoSplitter::Await(Future<void> change, Context& context) {
  context.Then(std::move(change), [context](const absl::Status& changed) mutable {
    context.After(changed.ok() ? kSplitPollInterval : kDeferredPollInterval, AutoSplitTick{});
  });
}

}  // namespace troupe
