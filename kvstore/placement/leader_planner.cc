#include "kvstore/placement/leader_planner.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

namespace troupe {
namespace {

bool MayLead(const ClusterMap::Node& node, const NodeConditions& conditions) {
  return node.storage && node.state == ClusterMap::NodeState::kActive &&
         conditions.Of(node.number) != Liveness::kFailed;
}

// The shards that each node should lead. Nodes are named by their position in the map.
class LeaderLoads {
 public:
  LeaderLoads(ClusterMap& map, const NodeConditions& conditions) : map_(map), led_(map.nodes.size()) {
    for (const ClusterMap::Node& node : map.nodes) {
      takes_part_.push_back(MayLead(node, conditions) && conditions.IsUp(node.number));
    }
    for (auto& [shard, group] : map.groups) {
      if (shard != kMapShard) led_[PositionOf(group.leader)].push_back(&group);
    }
  }

  void Balance() {
    std::vector<size_t> sources;
    for (size_t node = 0; node < led_.size(); ++node) {
      if (takes_part_[node]) sources.push_back(node);
    }
    while (!sources.empty()) {
      const auto source = std::ranges::max_element(sources, {}, [this](size_t node) { return led_[node].size(); });
      if (!Shed(*source)) sources.erase(source);
    }
  }

 private:
  size_t PositionOf(raft::ReplicaId replica) const {
    return static_cast<size_t>(map_.Find(NodeOf(replica)) - map_.nodes.data());
  }

  // Passes one leadership to a node that has at least two fewer. If the two share no shard, it takes the shortest
  // chain of handovers through other nodes, whose counts stay the same.
  bool Shed(size_t source) {
    std::vector<ClusterMap::Group*> reached_by(led_.size());
    std::vector<size_t> level{source};
    while (!level.empty()) {
      std::vector<size_t> next;
      for (const size_t node : level) {
        for (ClusterMap::Group* group : led_[node]) {
          for (const raft::ReplicaId replica : group->target) {
            const size_t other = PositionOf(replica);
            if (other == source || reached_by[other] != nullptr || !takes_part_[other]) continue;
            reached_by[other] = group;
            next.push_back(other);
          }
        }
      }
      const auto emptiest = std::ranges::min_element(next, {}, [this](size_t node) { return led_[node].size(); });
      if (emptiest != next.end() && led_[*emptiest].size() + 2 <= led_[source].size()) {
        for (size_t node = *emptiest; node != source;) node = HandOver(*reached_by[node], node);
        return true;
      }
      level = std::move(next);
    }
    return false;
  }

  // Returns the previous leader's node.
  size_t HandOver(ClusterMap::Group& group, size_t to) {
    const size_t from = PositionOf(std::exchange(group.leader, group.ReplicaOn(map_.nodes[to].number)));
    std::erase(led_[from], &group);
    led_[to].push_back(&group);
    return from;
  }

  const ClusterMap& map_;
  std::vector<std::vector<ClusterMap::Group*>> led_;
  std::vector<bool> takes_part_;
};

}  // namespace

void ReplaceUnfitLeaders(ClusterMap& map, const NodeConditions& conditions) {
  const auto may_lead = [&](raft::ReplicaId replica) { return MayLead(*map.Find(NodeOf(replica)), conditions); };
  std::map<uint32_t, size_t> leaders;
  for (const auto& [shard, group] : map.groups) leaders[NodeOf(group.leader)] += shard != kMapShard;
  const auto cost = [&](raft::ReplicaId replica) {
    return std::tuple(!may_lead(replica), !conditions.IsUp(NodeOf(replica)), leaders[NodeOf(replica)]);
  };
  for (auto& [shard, group] : map.groups) {
    const bool in_target = std::ranges::count(group.target, group.leader) > 0;
    if (in_target && (may_lead(group.leader) || std::ranges::none_of(group.target, may_lead))) continue;
    group.leader = std::ranges::min(group.target, {}, cost);
    leaders[NodeOf(group.leader)] += shard != kMapShard;
  }
}

void BalanceLeaders(ClusterMap& map, const NodeConditions& conditions) {
  ReplaceUnfitLeaders(map, conditions);
  LeaderLoads(map, conditions).Balance();
}

}  // namespace troupe
