#include "kvstore/placement/cluster_map.h"

#include <algorithm>
#include <utility>

#include "kvstore/keyspace/slots.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

using MapRow = internal::v1::ClusterMapRow;

// The first byte of the row. Directories of format 5 store the first kind, which has only identities and targets.
constexpr char kVersion5Row = 1;
constexpr char kVersionedRow = 2;

std::vector<raft::ReplicaId> ReplicaIds(const google::protobuf::RepeatedField<uint64_t>& ids) {
  std::vector<raft::ReplicaId> replicas;
  for (const uint64_t id : ids) replicas.emplace_back(id);
  return replicas;
}

bool HasValidCounts(const ClusterMap& map) {
  if (map.founding_shards == 0) return map.wanted_shards == 0 && map.shards() >= 1 && map.shards() <= kBuckets;
  const std::optional<ShardMap> shards = ShardMap::FromCounts(map.founding_shards, map.shards());
  return shards.has_value() && map.wanted_shards >= shards->size() && map.wanted_shards <= shards->max_size();
}

// Everything that uses a map relies on this, and maps also arrive from the network.
bool IsWellFormed(const ClusterMap& map) {
  const auto out_of_order = [](const ClusterMap::Node& a, const ClusterMap::Node& b) { return a.number >= b.number; };
  if (map.nodes.empty() || std::ranges::adjacent_find(map.nodes, out_of_order) != map.nodes.end()) return false;
  if (!map.groups.contains(kMapShard) || !HasValidCounts(map)) return false;
  const ShardMap shards = map.shard_map();
  if (map.split_phase == ClusterMap::SplitPhase::kWithdrawing && shards.size() == shards.max_size()) return false;
  if (map.planned_shards > (map.auto_split ? shards.max_size() : 0)) return false;
  return std::ranges::all_of(map.groups, [&](const auto& entry) {
    const auto& [shard, group] = entry;
    return (shard == kMapShard || shards.IsLive(shard)) && std::ranges::count(group.target, group.leader) == 1 &&
           std::ranges::all_of(group.Replicas(), [&](auto replica) { return map.Find(NodeOf(replica)) != nullptr; });
  });
}

// A row of version 5 has no states. A node counts as removed once its successor has all its replicas for good.
void MarkReplacedNodes(ClusterMap& map) {
  for (ClusterMap::Node& node : map.nodes) {
    const bool replaced = map.SuccessorOf(node) != nullptr && node.displaced == raft::kNobody && !map.HasReplicas(node);
    if (replaced) node.state = ClusterMap::NodeState::kRemoved;
  }
}

}  // namespace

raft::ReplicaId ClusterMap::Group::ReplicaOn(uint32_t node) const {
  for (const auto* replicas : {&target, &leaving}) {
    if (const auto found = std::ranges::find(*replicas, node, NodeOf); found != replicas->end()) return *found;
  }
  return NodeOf(standby) == node ? standby : raft::kNobody;
}

std::vector<raft::ReplicaId> ClusterMap::Group::Replicas() const {
  std::vector<raft::ReplicaId> all = members;
  for (const auto* replicas : {&target, &leaving}) {
    for (const raft::ReplicaId replica : *replicas) {
      if (std::ranges::count(all, replica) == 0) all.push_back(replica);
    }
  }
  if (standby != raft::kNobody) all.push_back(standby);
  return all;
}

ShardMap ClusterMap::shard_map() const {
  return ShardMap::Founding(founding_shards == 0 ? shards() : founding_shards).WithSize(shards());
}

std::optional<ShardId> ClusterMap::SplittingShard() const {
  const bool ordered = split_phase == SplitPhase::kOrdered && wanted_shards > shards();
  if (!ordered && split_phase != SplitPhase::kWithdrawing) return std::nullopt;
  return shard_map().next_to_split();
}

const ClusterMap::Group* ClusterMap::GroupFor(ShardId shard) const {
  if (const auto own = groups.find(shard); own != groups.end()) return &own->second;
  if (shards() == 0) return nullptr;
  const ShardMap published = shard_map();
  if (published.IsRetired(shard) || !published.IsValid(shard)) return nullptr;
  return &groups.at(published.ShardOfSlot(published.RangeOf(shard).first));
}

const ClusterMap::Node* ClusterMap::Find(uint32_t number) const {
  const auto found = std::ranges::lower_bound(nodes, number, {}, &Node::number);
  return found == nodes.end() || found->number != number ? nullptr : &*found;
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
  return std::ranges::any_of(groups,
                             [&](const auto& entry) { return entry.second.ReplicaOn(node.number) != raft::kNobody; });
}

ClusterMap::Group UnmovedGroup(ShardId shard, std::vector<raft::ReplicaId> target) {
  const raft::ReplicaId leader = target[shard % target.size()];
  return {.target = target, .members = std::move(target), .leader = leader};
}

std::string EncodeClusterMap(const ClusterMap& map) {
  const bool is_version_5 = map.version < kScaleOutVersion;
  MapRow row;
  for (const ClusterMap::Node& node : map.nodes) {
    auto& out = *row.add_nodes();
    out.set_number(node.number);
    out.set_id(node.id);
    out.set_name(node.name);
    out.set_displaced(node.displaced.value());
    if (is_version_5) continue;
    out.set_zone(node.zone);
    out.set_storage_off(!node.storage);
    out.set_state(static_cast<uint32_t>(node.state));
    out.set_etcd_client_address(node.etcd.client);
    out.set_etcd_peer_address(node.etcd.peer);
  }
  for (const auto& [shard, group] : map.groups) {
    auto& out = *row.add_groups();
    out.set_shard(shard);
    for (const raft::ReplicaId replica : group.target) out.add_copies(replica.value());
    if (is_version_5) continue;
    for (const raft::ReplicaId replica : group.members) out.add_members(replica.value());
    for (const raft::ReplicaId replica : group.leaving) out.add_leaving(replica.value());
    out.set_leader(group.leader.value());
    out.set_epoch(group.epoch);
    out.set_standby(group.standby.value());
  }
  if (!is_version_5) {
    row.set_cluster_version(map.version);
    row.set_replication_factor(map.replication_factor);
    row.set_paused(map.paused);
    row.set_awaited_nodes(map.awaited_nodes);
    row.set_last_node_number(map.last_node_number);
    row.set_founding_shards(map.founding_shards);
    row.set_wanted_shards(map.wanted_shards);
    row.set_auto_split(map.auto_split);
    row.set_planned_shards(map.planned_shards);
    row.set_split_phase(static_cast<uint32_t>(map.split_phase));
    row.set_split_attempt(map.split_attempt);
    row.set_unpaced_catch_up(map.unpaced_catch_up);
    row.set_restoring(map.restoring);
    row.set_origin(map.origin);
    row.set_number_floor(map.number_floor);
  }
  std::string bytes(1, is_version_5 ? kVersion5Row : kVersionedRow);
  (void)row.AppendToString(&bytes);
  return bytes;
}

absl::StatusOr<ClusterMap> DecodeClusterMap(std::string_view bytes, uint64_t epoch) {
  MapRow row;
  if (bytes.empty() || (bytes.front() != kVersion5Row && bytes.front() != kVersionedRow) ||
      !row.ParseFromArray(bytes.data() + 1, static_cast<int>(bytes.size() - 1)) ||
      row.cluster_version() > kNewestClusterVersion) {
    return absl::DataLossError("the cluster's map is damaged, or of a newer version");
  }
  const absl::Status damaged = absl::DataLossError("the cluster's map is damaged");
  const bool is_version_5 = bytes.front() == kVersion5Row;
  ClusterMap map{.epoch = epoch, .version = kOldestClusterVersion};
  if (!is_version_5) {
    if (row.cluster_version() < kScaleOutVersion || row.replication_factor() % 2 == 0) return damaged;
    map.version = row.cluster_version();
    map.replication_factor = row.replication_factor();
    map.paused = row.paused();
    map.awaited_nodes = row.awaited_nodes();
    map.last_node_number = row.last_node_number();
    map.founding_shards = row.founding_shards();
    map.wanted_shards = row.wanted_shards();
    map.auto_split = row.auto_split();
    map.planned_shards = row.planned_shards();
    if (row.split_phase() > static_cast<uint32_t>(ClusterMap::SplitPhase::kNotOrdered)) return damaged;
    map.split_phase = static_cast<ClusterMap::SplitPhase>(row.split_phase());
    map.split_attempt = row.split_attempt();
    map.unpaced_catch_up = row.unpaced_catch_up();
    map.restoring = row.restoring();
    map.origin = row.origin();
    map.number_floor = row.number_floor();
  }
  for (const auto& node : row.nodes()) {
    if (node.state() > static_cast<uint32_t>(ClusterMap::NodeState::kRemoved)) return damaged;
    map.nodes.push_back({node.number(), node.id(), node.name(), raft::ReplicaId(node.displaced()), node.zone(),
                         !node.storage_off(), static_cast<ClusterMap::NodeState>(node.state()),
                         EtcdAddresses{node.etcd_client_address(), node.etcd_peer_address()}});
  }
  for (const auto& group : row.groups()) {
    if (group.shard() > kMapShard || group.copies().empty()) return damaged;
    const auto shard = static_cast<ShardId>(group.shard());
    map.groups[shard] = is_version_5
                            ? UnmovedGroup(shard, ReplicaIds(group.copies()))
                            : ClusterMap::Group{ReplicaIds(group.copies()),      group.epoch(),
                                                ReplicaIds(group.members()),     ReplicaIds(group.leaving()),
                                                raft::ReplicaId(group.leader()), raft::ReplicaId(group.standby())};
  }
  if (!IsWellFormed(map)) return damaged;
  if (is_version_5) MarkReplacedNodes(map);
  return map;
}

std::string EncodeSavedMap(const ClusterMap& map) {
  internal::v1::ClusterMapUpdate saved;
  saved.set_epoch(map.epoch);
  saved.set_row(EncodeClusterMap(map));
  return saved.SerializeAsString();
}

absl::StatusOr<ClusterMap> DecodeSavedMap(std::string_view bytes) {
  if (bytes.empty()) return ClusterMap();
  internal::v1::ClusterMapUpdate saved;
  if (!saved.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return absl::DataLossError("the saved cluster map is damaged");
  }
  return DecodeClusterMap(saved.row(), saved.epoch());
}

}  // namespace troupe
