#include "kvstore/placement/reconcile.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "kvstore/placement/leader_planner.h"
#include "kvstore/placement/planner.h"
#include "kvstore/placement/standby_planner.h"

namespace troupe {
namespace {

// A learner that waits for its snapshot keeps its leader from truncating the log, and transfers compete with clients.
constexpr int kMovesPerNode = 2;
constexpr int kRepairsPerNode = 8;

bool IsRepair(const ReplicaMove& move) { return move.reason <= ReplicaMove::Reason::kSurplus; }
bool IsOptional(const ReplicaMove& move) { return move.reason >= ReplicaMove::Reason::kZoneSpread; }

void ConfirmMoves(ClusterMap& map, const std::map<ShardId, uint64_t>& settled) {
  for (auto& [shard, group] : map.groups) {
    const auto reported = settled.find(shard);
    if (reported == settled.end() || group.epoch == 0 || reported->second != group.epoch) continue;
    group.members = group.target;
    group.leaving.clear();
  }
}

// The group has to confirm its target again. A standby leaves with that, unless the new target takes it over.
void BeginChange(const ClusterMap& map, ClusterMap::Group& group) {
  group.epoch = map.epoch + 1;
  if (group.standby != raft::kNobody) group.leaving.push_back(std::exchange(group.standby, raft::kNobody));
}

void Retarget(ClusterMap& map, const ReplicaMove& move) {
  ClusterMap::Group& group = map.groups.at(move.shard);
  BeginChange(map, group);
  if (move.from != 0) {
    group.leaving.push_back(group.ReplicaOn(move.from));
    std::erase(group.target, group.leaving.back());
  }
  if (move.to == 0) return;
  // A replica that was leaving still has its log and votes, so it may stay under its ID.
  const raft::ReplicaId leaving = group.ReplicaOn(move.to);
  std::erase(group.leaving, leaving);
  group.target.push_back(leaving != raft::kNobody ? leaving : map.NewReplicaId(move.to));
  // Group::Moving compares the two lists.
  if (std::ranges::is_permutation(group.target, group.members)) group.members = group.target;
}

// The moves that each node takes part in. One that cannot proceed does not hold up others.
std::map<uint32_t, int> MovesByNode(const ClusterMap& map, const NodeConditions& conditions) {
  std::map<uint32_t, int> moves;
  for (const ReplicaMove& move : RunningMoves(map, conditions)) {
    if (move.to == 0 || !conditions.IsUp(move.to) || !conditions.HasQuorum(map.groups.at(move.shard))) continue;
    ++moves[move.from];
    ++moves[move.to];
  }
  return moves;
}

// `moves` are one shard's repairs, which start together, or a single other move.
bool MayStart(const ClusterMap& map, std::span<const ReplicaMove> moves, std::map<uint32_t, int>& running) {
  const ReplicaMove& first = moves.front();
  const ClusterMap::Group& group = map.groups.at(first.shard);
  if (IsRepair(first)) {
    const auto has_room = [&](const ReplicaMove& move) { return move.to == 0 || running[move.to] < kRepairsPerNode; };
    return group.Moving() || group.target.size() == 1 || std::ranges::all_of(moves, has_room);
  }
  if (group.Moving() || (map.paused && IsOptional(first))) return false;
  return running[first.from] < kMovesPerNode && running[first.to] < kMovesPerNode;
}

// Returns whether the plan is fully started.
bool StartMoves(ClusterMap& map, const NodeConditions& conditions) {
  const std::vector<ReplicaMove> plan = PlanMoves(map, conditions);
  std::map<uint32_t, int> running = MovesByNode(map, conditions);
  std::set<ShardId> seen;  // a shard's later moves build on its first
  size_t started = 0;
  for (auto next = plan.begin(); next != plan.end();) {
    const auto first = next++;
    while (next != plan.end() && next->shard == first->shard && IsRepair(*next)) ++next;
    const std::span<const ReplicaMove> moves(first, next);
    if (!seen.insert(first->shard).second || !MayStart(map, moves, running)) continue;
    for (const ReplicaMove& move : moves) {
      Retarget(map, move);
      ++running[move.from];
      ++running[move.to];
    }
    started += moves.size();
  }
  return started == plan.size();
}

// A standby that has to change its node leaves first, and a later map places the next one.
void PlaceStandbys(ClusterMap& map, const NodeConditions& conditions) {
  for (auto& [shard, group] : map.groups) {
    const uint32_t node = PlanStandby(map, conditions, shard);
    if (node == NodeOf(group.standby)) continue;
    if (group.standby == raft::kNobody) {
      group.standby = map.NewReplicaId(node);
    } else {
      BeginChange(map, group);
    }
  }
}

// The newest node of a name is removed only by an operator: it may be the one whose volume comes back.
void RemoveNodes(ClusterMap& map, const NodeConditions& conditions) {
  for (ClusterMap::Node& node : map.nodes) {
    const bool superseded =
        node.storage && conditions.Of(node.number) == Liveness::kFailed && map.SuccessorOf(node) != nullptr;
    if ((superseded || node.state == ClusterMap::NodeState::kDecommissioning) && !map.HasReplicas(node)) {
      node.state = ClusterMap::NodeState::kRemoved;
    }
  }
  // Application nodes come and go in numbers. One that returns is admitted again.
  std::erase_if(map.nodes, [&](const ClusterMap::Node& node) {
    return !node.storage && node.state != ClusterMap::NodeState::kRemoved &&
           conditions.Of(node.number) == Liveness::kFailed && !map.HasReplicas(node);
  });
}

bool HasFormed(const ClusterMap& map, const NodeConditions& conditions) {
  const auto up = std::ranges::count_if(
      map.nodes, [&](const ClusterMap::Node& node) { return node.Stores() && conditions.IsUp(node.number); });
  return up >= map.awaited_nodes && RunningMoves(map, conditions).empty() &&
         std::ranges::none_of(PlanMoves(map, conditions), IsRepair);
}

}  // namespace

ClusterMap FoundingMap(const ClusterSettings& settings, const NodeProfile& founder) {
  ClusterMap map{.nodes = {{kFounder, founder.id, founder.name}},
                 .version = std::max(founder.directory_format, kOldestServingVersion),
                 .replication_factor = settings.replication_factor,
                 .awaited_nodes = settings.awaited_nodes,
                 .last_node_number = kFounder,
                 .auto_split = settings.auto_split};
  const ClusterMap::Group alone = UnmovedGroup(0, {MakeReplicaId(kFounder, 1)});
  for (ShardId shard = 0; shard < settings.shards; ++shard) map.groups[shard] = alone;
  map.groups[kMapShard] = alone;
  AdmitNodes(map, {founder});
  return map;
}

void AdmitNodes(ClusterMap& map, const std::vector<NodeProfile>& live) {
  for (const NodeProfile& profile : live) {
    if (profile.supported_version < map.version) continue;
    auto node = std::ranges::find(map.nodes, profile.id, &ClusterMap::Node::id);
    if (node == map.nodes.end()) node = map.nodes.insert(node, {++map.last_node_number, profile.id, profile.name});
    node->zone = profile.zone;
    node->storage = profile.storage;
    node->etcd = profile.etcd;
  }
}

void PublishSplit(ClusterMap& map) {
  const ShardMap before = map.shard_map();
  const ShardId parent = before.next_to_split();
  for (const ShardId child : before.ChildrenOf(parent)) map.groups[child] = map.groups.at(parent);
  map.groups.erase(parent);
  map.founding_shards = before.founding();
  map.wanted_shards = map.ShardsWanted();
  map.split_attempt = 0;
  map.split_phase = ClusterMap::SplitPhase::kNotOrdered;
}

void Reconcile(ClusterMap& map, const NodeConditions& conditions, const std::map<ShardId, uint64_t>& settled) {
  ConfirmMoves(map, settled);
  RemoveNodes(map, conditions);
  if (map.awaited_nodes > 0 && HasFormed(map, conditions)) map.awaited_nodes = 0;
  // Leaders that are balanced before the replicas are would change twice.
  const bool replicas_placed = StartMoves(map, conditions);
  PlaceStandbys(map, conditions);
  if (replicas_placed && !map.paused) {
    BalanceLeaders(map, conditions);
  } else {
    ReplaceUnfitLeaders(map, conditions);
  }
}

}  // namespace troupe
