#include "server/node/quorum_contact.h"

#include <algorithm>
#include <set>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/host/beats.h"

namespace troupe {

QuorumContact MeasureQuorumContact(const ClusterMap& map, std::string_view node_id, const Beats& beats, Instant now) {
  const ClusterMap::Node* const self = map.Find(node_id);
  // Such a node may get no heartbeats.
  if (self == nullptr) return QuorumContact::kAtLeastHalf;
  std::set<uint32_t> silent;
  for (const ClusterMap::Node& node : map.nodes) {
    if (node.number != self->number && !beats.Heard(node.number, now)) silent.insert(node.number);
  }
  if (silent.empty()) return QuorumContact::kAtLeastHalf;

  std::set<const ClusterMap::Group*> led;
  for (const auto& [shard, leader] : beats.Leaderships(now)) led.insert(map.GroupFor(shard));
  const auto hears_quorum = [&](const std::vector<raft::ReplicaId>& replicas) {
    const auto heard =
        std::ranges::count_if(replicas, [&](raft::ReplicaId id) { return !silent.contains(NodeOf(id)); });
    return replicas.empty() || 2 * heard > std::ssize(replicas);
  };
  int shards = 0;
  int in_contact = 0;
  for (const auto& [shard, group] : map.groups) {
    if (shard == kMapShard) continue;
    ++shards;
    // The map learns late that a shard has reached its target, and without a quorum never.
    if (led.contains(&group) || (hears_quorum(group.members) && hears_quorum(group.target))) ++in_contact;
  }
  if (2 * in_contact >= shards) return QuorumContact::kAtLeastHalf;
  return in_contact == 0 ? QuorumContact::kNone : QuorumContact::kLessThanHalf;
}

}  // namespace troupe
