// Which replica serves a shard, as far as this node knows. Replicas here say who leads them; for a shard without a copy
// here, the answers to requests tell.
#ifndef TROUPE_KVSTORE_ROUTES_H_
#define TROUPE_KVSTORE_ROUTES_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"

namespace troupe {

class Replica;

// Thread-safe.
class Routes {
 public:
  // `shards` is the number of shards until a map tells it.
  Routes(Cluster& cluster, int shards) : cluster_(cluster), shards_(shards) {}

  // `tell` is called with each shard whose copy here learns of a new leader. Must be set while no actor runs.
  void OnNewLeader(std::function<void(ShardId)> tell) { tell_ = std::move(tell); }

  void SetMap(ClusterMap map);
  ClusterMap map() const;
  ShardMap shard_map() const { return ShardMap::Founding(shards_); }
  // kNobody stands for an unknown leader.
  void SetLeader(ShardId shard, raft::ReplicaId leader, raft::Term term);
  raft::ReplicaId LeaderOf(ShardId shard) const;
  // Whether the copy here knows a leader. A request that fails changes nothing of this.
  bool IsLed(ShardId shard) const;
  // Whether the node of any copy can be reached, or there is no copy yet.
  bool ReachesCopies() const;

  struct Target {
    raft::ReplicaId replica;
    Address<Replica> address;
    bool here = false;  // whether it is on this node
  };
  // The leader or, if it is unknown, one copy after the other. kUnavailable: its node is not there.
  absl::StatusOr<Target> Find(ShardId shard, int attempt);
  // The names of the nodes that the map wants to have copies of the shard.
  std::vector<std::string> NodesOf(ShardId shard) const;
  // The copies that can be reached, the nearest last.
  std::vector<Address<Replica>> Reachable(ShardId shard) const;
  // Tells that this target did, or did not, serve the shard.
  void Served(ShardId shard, const Target& target);
  void Refused(ShardId shard, const Target& target);

  // Grows when another replica leads a shard, as far as this node knows.
  uint64_t epoch() const { return epoch_; }
  // The host:port of a replica's node; empty if the node is not there.
  std::string AddressOf(raft::ReplicaId replica) const;
  // The names of the nodes with copies that cannot be reached, if the others are no majority.
  std::vector<std::string> MissingForQuorum(ShardId shard) const;

  // The node of a replica, by name; "node 7" if its name is unknown.
  std::string NodeNameOf(raft::ReplicaId replica) const;
  // For people: which of the shard's copies lead, or why none does.
  std::string Describe(ShardId shard) const;

 private:
  // The nodes with copies of the shard, and those of them that cannot be reached.
  struct Copies {
    std::vector<std::string> nodes, missing;
  };
  Copies CopiesOf(ShardId shard) const;

  Cluster& cluster_;
  std::atomic<int> shards_;
  std::function<void(ShardId)> tell_;
  std::atomic<uint64_t> epoch_ = 1;

  mutable Mutex mutex_;
  ClusterMap map_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, raft::ReplicaId> leaders_ TROUPE_GUARDED_BY(mutex_);
  // Shards whose copy here knows a leader. `leaders_` cannot tell, since requests that fail change it.
  std::set<ShardId> led_ TROUPE_GUARDED_BY(mutex_);
  // Lookups are spared as long as the leader stays.
  std::map<ShardId, Target> found_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ROUTES_H_
