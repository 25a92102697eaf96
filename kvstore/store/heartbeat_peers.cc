#include "kvstore/store/heartbeat_peers.h"

#include <optional>

#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/replica/links/raft_links.h"

namespace troupe {
namespace {

bool IsApplicationNode(const ClusterMap& map, const ClusterMap::Node& node) {
  return !node.storage && !map.HasReplicas(node);
}

// Two application nodes need only gossip. With heartbeats, each one's idle cost would grow with their number.
bool ExchangeHeartbeats(const ClusterMap& map, const ClusterMap::Node& one, const ClusterMap::Node& other) {
  return map.version < kFewerHeartbeatsVersion || !IsApplicationNode(map, one) || !IsApplicationNode(map, other);
}

}  // namespace

std::vector<uint32_t> HeartbeatReceiversOf(const ClusterMap& map, const ClusterMap::Node& self) {
  std::vector<uint32_t> receivers;
  for (const ClusterMap::Node& node : map.nodes) {
    if (node.number == self.number || node.state == ClusterMap::NodeState::kRemoved) continue;
    if (ExchangeHeartbeats(map, self, node)) receivers.push_back(node.number);
  }
  return receivers;
}

ClusterMap WatchedNodesOf(const ClusterMap& map, uint32_t self, const Cluster& cluster) {
  const ClusterMap::Node* const own = map.Find(self);
  ClusterMap watched;
  for (const ClusterMap::Node& node : map.nodes) {
    if (node.state != ClusterMap::NodeState::kRemoved && IsApplicationNode(map, node)) {
      if (own != nullptr && !ExchangeHeartbeats(map, *own, node)) continue;
      // An application node that has left stays in the map for a while.
      const std::optional<Directory::Holder> holder = cluster.Find(NodeName(node.number));
      if (!holder.has_value() || holder->left) continue;
    }
    watched.nodes.push_back(node);
  }
  return watched;
}

}  // namespace troupe
