#include "kvstore/admin/sync_check.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxWaitsNamed = 3;

bool IsInNoQuorum(const ClusterMap& map, const ClusterMap::Node& node) {
  return !node.storage && !map.HasReplicas(node);
}

bool ListsEarlierDirectory(const ClusterMap& map, const ClusterMap::Group& group, const ClusterMap::Node& self) {
  return std::ranges::any_of(group.Replicas(), [&](raft::ReplicaId replica) {
    const ClusterMap::Node* const node = map.Find(NodeOf(replica));
    return node != nullptr && node->name == self.name && node->number != self.number;
  });
}

}  // namespace

void SyncCheck::SkipIfApplicationNode(const ClusterMap& map) {
  const ClusterMap::Node* const self = map.Find(node_id_);
  if (self != nullptr && IsInNoQuorum(map, *self)) why_not_.clear();
}

void SyncCheck::Update(const PlacementSnapshot& snapshot, const std::vector<swim::Member>& members, Instant now) {
  if (synced()) return;
  const ClusterMap::Node* const self = snapshot.map.Find(node_id_);
  // An older map may lack the replicas that this node is to get.
  if (self == nullptr || snapshot.newer_map_exists) {
    why_not_ = self == nullptr ? "this node is not in the cluster map yet" : "this node's cluster map is not current";
    return;
  }
  const std::string groups = CheckGroups(snapshot, *self, now);
  const std::string peers = CheckMembers(snapshot, members);
  why_not_ = absl::StrCat(groups, groups.empty() || peers.empty() ? "" : "; ", peers);
}

std::string SyncCheck::CheckGroups(const PlacementSnapshot& snapshot, const ClusterMap::Node& self, Instant now) {
  std::vector<std::string> waits;
  const auto check = [&](ShardId shard, const std::optional<ShardState>& state) {
    const ClusterMap::Group* const group = snapshot.map.GroupFor(shard);
    // The shard has split since it was asked, so its children have not been.
    std::string wait = group == nullptr ? "has just split" : CheckReplica(shard, *group, state, self.number, now);
    if (wait.empty() && ListsEarlierDirectory(snapshot.map, *group, self)) {
      wait = "still lists this node's previous data directory";
    }
    if (!wait.empty()) waits.push_back(absl::StrCat(ShardName(shard), " ", wait));
  };
  for (const auto& [shard, state] : snapshot.shards) check(shard, state);
  check(kMapShard, snapshot.map_group);
  if (waits.size() > kMaxWaitsNamed) {
    const size_t more = waits.size() - kMaxWaitsNamed;
    waits.resize(kMaxWaitsNamed);
    waits.push_back(absl::StrCat("and ", more, " more"));
  }
  return absl::StrJoin(waits, "; ");
}

std::string SyncCheck::CheckReplica(ShardId shard, const ClusterMap::Group& group,
                                    const std::optional<ShardState>& state, uint32_t self, Instant now) {
  const raft::ReplicaId own = group.ReplicaOn(self);
  if (own == raft::kNobody || were_in_sync_.contains(shard)) return "";
  const bool standby = own == group.standby;
  const bool member = std::ranges::count(KnownMembers(group), own) > 0;
  // No quorum counts on a replica whose move was called off.
  if (!standby && !member && std::ranges::count(group.target, own) == 0) return "";
  if (!state.has_value()) {
    const Instant since = leaderless_since_.try_emplace(shard, now).first->second;
    return member && now - since >= kLeaderPatience ? "" : "has no leader";
  }
  leaderless_since_.erase(shard);
  const auto replica = std::ranges::find(state->copies, self, &CopyState::node);
  if (replica == state->copies.end()) return "has no replica on this node yet";
  if (!replica->ready) return "is not in sync on this node";
  if (!replica->voter && !standby) return "has no vote on this node yet";
  were_in_sync_.insert(shard);
  return "";
}

std::string SyncCheck::CheckMembers(const PlacementSnapshot& snapshot, const std::vector<swim::Member>& members) {
  size_t unreached = 0;
  for (const swim::Member& member : members) {
    // A suspected member counts, since it may be suspected only because this node cannot reach it.
    if (!swim::IsActive(member.state) || member.node.id == node_id_) continue;
    // An application that hangs must not keep the storage nodes out of service.
    const ClusterMap::Node* const node = snapshot.map.Find(member.node.id);
    if (node == nullptr || IsInNoQuorum(snapshot.map, *node)) continue;
    if (snapshot.conditions.IsUp(node->number)) answered_[node->id] = member.node.generation;
    const auto answered = answered_.find(node->id);
    unreached += answered == answered_.end() || answered->second != member.node.generation;
  }
  if (unreached == 0) return "";
  return absl::StrCat("this node has not reached ", Counted(unreached, "live node", "live nodes"),
                      "; `troupe status` here says which");
}

}  // namespace troupe
