#include "kvstore/placement/map_events.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {
namespace {

std::string NodeNames(const ClusterMap& map, const std::vector<raft::ReplicaId>& replicas) {
  return absl::StrJoin(replicas, ", ", [&](std::string* out, raft::ReplicaId replica) {
    absl::StrAppend(out, map.Find(NodeOf(replica))->name);
  });
}

const char* StateChangeText(ClusterMap::NodeState state) {
  switch (state) {
    case ClusterMap::NodeState::kActive:
      return "is active again";
    case ClusterMap::NodeState::kDraining:
      return "is drained: its leaders move to other nodes";
    case ClusterMap::NodeState::kDecommissioning:
      return "is being decommissioned: its replicas move to other nodes";
    case ClusterMap::NodeState::kRemoved:
      return "holds no replica any more, and its data directory is removed from the cluster";
  }
  return "";
}

}  // namespace

std::vector<NodeEvent> DescribeMapChange(const ClusterMap& before, const ClusterMap& after) {
  std::vector<NodeEvent> events;
  const auto add = [&](std::string subject, std::string text) {
    events.push_back({NodeEvent::Kind::kPlacement, std::move(subject), std::move(text)});
  };
  if (before.groups.empty()) return events;
  if (after.version != before.version) {
    add("cluster", absl::StrCat("is at version ", after.version, "; older releases can no longer run"));
    return events;
  }
  if (after.paused != before.paused) add("cluster", after.paused ? "pauses rebalancing" : "resumes rebalancing");
  if (after.replication_factor != before.replication_factor) {
    add("cluster", absl::StrCat("has the replication factor ", after.replication_factor));
  }
  if (after.auto_split != before.auto_split) {
    add("cluster", after.auto_split ? "splits shards automatically" : "no longer splits shards automatically");
  }
  if (after.restoring != before.restoring) {
    add("cluster",
        after.restoring ? "turns applications away until its restore has finished" : "serves again after a restore");
  }
  if (after.unpaced_catch_up != before.unpaced_catch_up) {
    add("cluster", after.unpaced_catch_up ? "no longer slows writes for replicas that are catching up"
                                          : "slows writes for replicas that are catching up");
  }
  if (after.ShardsPlanned() != before.ShardsPlanned() && after.ShardsPlanned() > before.shards()) {
    add("cluster", absl::StrCat("will split until it has ", after.ShardsPlanned(), " shards"));
  }
  if (after.split_attempt > before.split_attempt) {
    add(ShardName(after.shard_map().next_to_split()), "has withdrawn its split, and its replicas discard their copies");
  }
  if (after.shards() > before.shards()) {
    const ShardId parent = before.shard_map().next_to_split();
    const auto [left, right] = before.shard_map().ChildrenOf(parent);
    add(ShardName(parent), absl::StrCat("has split into ", ShardName(left), " and ", ShardName(right)));
    if (after.shards() == after.ShardsPlanned()) add("cluster", absl::StrCat("has ", after.shards(), " shards"));
  }
  for (const ClusterMap::Node& node : after.nodes) {
    const ClusterMap::Node* was = before.Find(node.number);
    if (was != nullptr && was->state != node.state) add("node " + node.name, StateChangeText(node.state));
  }
  for (const auto& [shard, group] : after.groups) {
    const ClusterMap::Group& was = *before.GroupFor(shard);
    const bool confirmed = group.members == was.target && (!group.Moving() || group.epoch != was.epoch);
    if (was.Moving() && !was.members.empty() && confirmed) {
      add(ShardName(shard), absl::StrCat("has moved to ", NodeNames(before, was.target)));
    }
    if (group.standby != was.standby && group.standby != raft::kNobody) {
      add(ShardName(shard), absl::StrCat("gets a standby replica on ", NodeNames(after, {group.standby})));
    }
    if (group.epoch != was.epoch && was.standby != raft::kNobody && group.target == was.target) {
      add(ShardName(shard), absl::StrCat("gives up its standby replica on ", NodeNames(before, {was.standby})));
    } else if (group.epoch != was.epoch) {
      add(ShardName(shard),
          absl::StrCat("begins to move from ", NodeNames(before, was.target), " to ", NodeNames(after, group.target)));
    }
  }
  return events;
}

}  // namespace troupe
