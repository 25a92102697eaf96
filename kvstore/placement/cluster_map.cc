#include "kvstore/placement/cluster_map.h"

#include <algorithm>

#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

constexpr char kVersion = 1;

}  // namespace

const ClusterMap::Node* ClusterMap::Find(uint32_t number) const {
  const auto found = std::find_if(nodes.begin(), nodes.end(), [&](const Node& node) { return node.number == number; });
  return found == nodes.end() ? nullptr : &*found;
}

const ClusterMap::Node* ClusterMap::Find(std::string_view id) const {
  const auto found = std::find_if(nodes.begin(), nodes.end(), [&](const Node& node) { return node.id == id; });
  return found == nodes.end() ? nullptr : &*found;
}

const ClusterMap::Node* ClusterMap::SuccessorOf(const Node& node) const {
  const auto last =
      std::find_if(nodes.rbegin(), nodes.rend(), [&](const Node& other) { return other.name == node.name; });
  return last == nodes.rend() || last->number <= node.number ? nullptr : &*last;
}

bool ClusterMap::HasReplicas(const Node& node) const {
  const auto is_on_node = [&](raft::ReplicaId copy) { return NodeOf(copy) == node.number; };
  return std::any_of(copies.begin(), copies.end(), [&](const auto& group) {
    return std::any_of(group.second.begin(), group.second.end(), is_on_node);
  });
}

bool ClusterMap::IsReplaced(const Node& node) const {
  return SuccessorOf(node) != nullptr && node.displaced == raft::kNobody && !HasReplicas(node);
}

raft::ReplicaId ClusterMap::PreferredLeader(ShardId shard) const {
  const auto found = copies.find(shard);
  return found == copies.end() ? raft::kNobody : found->second[shard % found->second.size()];
}

std::string EncodeClusterMap(const ClusterMap& map) {
  internal::v1::ClusterMapRow row;
  for (const ClusterMap::Node& node : map.nodes) {
    auto& out = *row.add_nodes();
    out.set_number(node.number);
    out.set_id(node.id);
    out.set_name(node.name);
    out.set_displaced(node.displaced.value());
  }
  for (const auto& [shard, copies] : map.copies) {
    auto& out = *row.add_groups();
    out.set_shard(shard);
    for (raft::ReplicaId copy : copies) out.add_copies(copy.value());
  }
  std::string bytes(1, kVersion);
  row.AppendToString(&bytes);
  return bytes;
}

absl::StatusOr<ClusterMap> DecodeClusterMap(std::string_view bytes, uint64_t epoch) {
  internal::v1::ClusterMapRow row;
  if (bytes.empty() || bytes.front() != kVersion ||
      !row.ParseFromArray(bytes.data() + 1, static_cast<int>(bytes.size() - 1))) {
    return absl::DataLossError("the cluster's map is damaged, or of a newer version");
  }
  ClusterMap map{.epoch = epoch};
  for (const auto& node : row.nodes()) {
    map.nodes.push_back({node.number(), node.id(), node.name(), raft::ReplicaId(node.displaced())});
  }
  for (const auto& group : row.groups()) {
    if (group.shard() > kMapShard || group.copies().empty()) return absl::DataLossError("the cluster's map is damaged");
    std::vector<raft::ReplicaId>& copies = map.copies[static_cast<ShardId>(group.shard())];
    for (uint64_t copy : group.copies()) copies.emplace_back(copy);
  }
  return map;
}

}  // namespace troupe
