// The cluster's nodes and settings, and where the replicas of each shard belong. The main header of kvstore/placement.
//
// The map is one row in the state of the map group, a Raft group of its own beside the shards. It changes by
// compare-and-swap, and the version of the row is its epoch. A replica moves in four steps:
//
//   1. The controller gives the group a new target, and lists the source as leaving.
//   2. The destination creates an empty replica. The shard's leader logs the target, and changes its members one by
//   one.
//   3. When the leader reports that its committed members are the target, the controller confirms that in the map.
//   4. The source no longer finds its replica in the map, and erases it.
//
// While more shards are wanted, the controller orders the lowest one to split once that fits the disks
// (split_orders.h). The shard then splits by itself (kvstore/split). When both children serve, the controller publishes
// them in place of their parent, which lets the next shard split.
//
// The row is the key "map" of shard 65535: `0x02 ClusterMapRow`, or in format 5 `0x01` and only identities and targets.
// A replica ID has the node's number in its top 24 bits. The other 40 come from the epoch, so it is never reused.
//
// Read next: planner.h (which moves are needed), reconcile.h (the next map), controller.h (the actor that writes it),
// placement.h (each node's copy of the map), operator_changes.h, version_raise.h (maps of old cluster versions).
#ifndef TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_
#define TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/storage/copy.h"

namespace troupe {

inline constexpr char kMapKey[] = "map";
inline constexpr uint32_t kDefaultReplicationFactor = 3;

// The HOST:PORT of a node's etcd API and of its own port, for etcd's member list. Both are empty without --etcd-listen.
struct EtcdAddresses {
  std::string client;
  std::string peer;

  bool operator==(const EtcdAddresses&) const = default;
};

struct ClusterMap {
  enum class NodeState : uint8_t {
    kActive,
    kDraining,         // keeps its replicas, but should not lead
    kDecommissioning,  // gives up its replicas, and is then removed
    kRemoved,          // its data directory is refused
  };

  // How far the split of the lowest shard is. A stored map below version 15 always has kOrdered.
  enum class SplitPhase : uint8_t {
    kOrdered,      // it splits if more shards are wanted
    kWithdrawing,  // its log decides whether it splits
    kNotOrdered,   // it waits for the controller's check of the disks
  };

  struct Node {
    uint32_t number = 0;  // never given again
    std::string id;       // a node whose disk was wiped is another node
    std::string name;
    // Only in a stored map of version 5: the ID of this node's replicas, if another node of its name has taken them
    // over and this one may still return.
    raft::ReplicaId displaced;
    std::string zone;
    bool storage = true;
    NodeState state = NodeState::kActive;
    EtcdAddresses etcd = {};  // as of the node's last start

    // Whether the node is meant to hold replicas.
    bool Stores() const { return storage && (state == NodeState::kActive || state == NodeState::kDraining); }
    // Whether the node was decommissioned, or another one has taken its place for good.
    bool removed() const { return state == NodeState::kRemoved; }
    bool operator==(const Node&) const = default;
  };

  struct Group {
    // The voters that the group should have, and the epoch at which they were chosen; 0 if it has never moved.
    std::vector<raft::ReplicaId> target;
    uint64_t epoch = 0;
    // The last target that the group's leader has confirmed.
    std::vector<raft::ReplicaId> members;
    // Replicas of earlier targets that the group may still count on.
    std::vector<raft::ReplicaId> leaving;
    // The replica of the target that should lead, so that the nodes share the work.
    raft::ReplicaId leader;
    // A replica that follows the only voter without a vote, or kNobody (standby_planner.h). It is in no list above.
    raft::ReplicaId standby = {};

    bool Moving() const { return members != target || !leaving.empty(); }
    // The node's replica in `target`, `leaving` or `standby`; kNobody if it has none.
    raft::ReplicaId ReplicaOn(uint32_t node) const;
    // All replicas that may be members now, the confirmed ones first, and the standby last.
    std::vector<raft::ReplicaId> Replicas() const;
    bool operator==(const Group&) const = default;
  };

  uint64_t epoch = 0;
  std::vector<Node> nodes;          // ascending by number
  std::map<ShardId, Group> groups;  // all shards, and kMapShard
  uint32_t version = kOldestServingVersion;
  uint32_t replication_factor = kDefaultReplicationFactor;
  bool paused = false;  // whether only repairs and decommissions move replicas
  // While a new cluster forms, the number of nodes that it waits for before it serves; otherwise 0.
  uint32_t awaited_nodes = 0;
  uint32_t last_node_number = 0;
  // The number of shards that the cluster was created with, and the number that it splits to. Both are 0 until a split
  // is first ordered, so read them through shard_map() and ShardsWanted().
  int founding_shards = 0;
  int wanted_shards = 0;
  // Whether split_policy.h chooses the number of shards, and its last choice. That becomes wanted one split at a time.
  bool auto_split = false;
  int planned_shards = 0;
  SplitPhase split_phase = SplitPhase::kOrdered;
  uint32_t split_attempt = 0;     // as AppliedPoint::split_attempt of the lowest shard, when it last reported
  bool unpaced_catch_up = false;  // whether writes never wait for a follower that is catching up
  bool restoring = false;         // whether a restore is unfinished, so that applications are turned away
  // The ID of the cluster that this one was restored or recovered from, or empty. Its clients may move to this one.
  std::string origin = {};
  // Earlier clusters may have used the numbers up to this one, so actors, topics and pools continue above it. A restore
  // and a recovery raise it.
  uint64_t number_floor = 0;

  // 0 for the empty map.
  int shards() const { return groups.empty() ? 0 : static_cast<int>(groups.size()) - 1; }
  // The published shards. A node may know of a later split (Routes::shard_map). The map must not be empty.
  ShardMap shard_map() const;
  int ShardsWanted() const { return std::max(wanted_shards, shards()); }
  int ShardsPlanned() const { return std::max(planned_shards, ShardsWanted()); }
  // The shard that is ordered to split, or may have split and is not published yet. It does not depend on `paused`.
  std::optional<ShardId> SplittingShard() const;
  // The group of a shard or, until the shard is published, that of its ancestor. Null for a retired or invalid shard.
  const Group* GroupFor(ShardId shard) const;
  const Node* Find(uint32_t number) const;
  const Node* Find(std::string_view id) const;
  // The newest node of the same name, if that is another one; otherwise null.
  const Node* SuccessorOf(const Node& node) const;
  // Whether any group has, or may still have, a replica on this node.
  bool HasReplicas(const Node& node) const;
  // The ID of a replica that the next epoch puts on a node.
  raft::ReplicaId NewReplicaId(uint32_t node) const { return MakeReplicaId(node, epoch + 2); }
  // Whether the replica was placed at this epoch or before. Only then does its absence say that it was removed.
  bool Knows(raft::ReplicaId replica) const { return replica < NewReplicaId(NodeOf(replica)); }
  bool operator==(const ClusterMap&) const = default;
};

// The epoch is not part of the row. Only a recovery still encodes a stored map of version 5, whose row has no more
// than the nodes' names and the groups' targets.
std::string EncodeClusterMap(const ClusterMap& map);
absl::StatusOr<ClusterMap> DecodeClusterMap(std::string_view row, uint64_t epoch);

// With the epoch, for LogWrite::cluster_map. An empty string is the empty map.
std::string EncodeSavedMap(const ClusterMap& map);
absl::StatusOr<ClusterMap> DecodeSavedMap(std::string_view saved);

// A group whose members are its target, and which has never moved.
ClusterMap::Group UnmovedGroup(ShardId shard, std::vector<raft::ReplicaId> target);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_CLUSTER_MAP_H_
