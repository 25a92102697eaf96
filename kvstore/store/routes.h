// Which replica serves a shard, as far as this node knows. Local replicas and other nodes' heartbeats name leaders with
// their terms, and the highest term wins. In between, the answers to requests tell.
//
// It also knows how far the shards have split, which may be further than the cluster map says. Until the map has a row
// for a shard, that of its ancestor serves, so routing never needs the map's quorum.
#ifndef TROUPE_KVSTORE_STORE_ROUTES_H_
#define TROUPE_KVSTORE_STORE_ROUTES_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "actor/base/mutex.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"

namespace troupe {

class Replica;

// Thread-safe.
class Routes {
 public:
  // A map replaces `shards`, unless they are a later stage of the same founding shards.
  Routes(Cluster& cluster, const ShardMap& shards)
      : cluster_(cluster), counts_(ShardCounts{shards.founding(), shards.size()}) {}

  // `tell` is called with each shard that has a new leader, or has split. Must be set while no actor runs.
  void OnNewLeader(std::function<void(ShardId)> tell) { tell_ = std::move(tell); }

  void SetMap(ClusterMap map);
  // Never null. Unlike map(), it copies nothing.
  std::shared_ptr<const ClusterMap> shared_map() const;
  ClusterMap map() const { return *shared_map(); }
  // As in ClusterMap. Every call of a client reads these, so they avoid the lock.
  bool restoring() const { return restoring_; }
  uint64_t number_floor() const { return number_floor_; }
  std::string origin() const { return has_origin_ ? shared_map()->origin : std::string(); }
  // A guess until knows_shards(). From then on it only grows.
  ShardMap shard_map() const {
    const ShardCounts counts = counts_;
    return ShardMap::Founding(counts.founding).WithSize(counts.size);
  }
  // The same as shard_map().IsRetired(shard), but cheaper.
  bool HasSplit(ShardId shard) const {
    const ShardCounts counts = counts_;
    return shard < counts.size - counts.founding;
  }
  bool knows_shards() const { return knows_shards_; }
  // The initial number of shards is that of the replicas on this node's disk.
  void ConfirmShards() { knows_shards_ = true; }
  // `parent` is sealed. Only a replica proves that. For a token or a stored row, see Router::ConfirmShardCount.
  void LearnSplit(ShardId parent);
  // The same for the splits that have made `shard`, if any.
  void LearnShard(ShardId shard);

  // What the local replica knows. kNobody stands for an unknown leader; with term 0, for a replica that is gone.
  void SetLeader(ShardId shard, raft::ReplicaId leader, raft::Term term = raft::Term());
  // What a node's heartbeat says that it leads.
  void SetLedBy(uint32_t node, const std::vector<std::pair<ShardId, raft::Term>>& shards);
  struct Leader {
    raft::ReplicaId replica;
    raft::Term term;  // the highest in which the shard is known to have had a leader
  };
  Leader LeaderWithTerm(ShardId shard) const;
  raft::ReplicaId LeaderOf(ShardId shard) const { return LeaderWithTerm(shard).replica; }
  // Whether the copy here knows a leader. A request that fails changes nothing of this.
  bool IsLed(ShardId shard) const;
  // Whether the node of any copy can be reached, or there is no copy yet.
  bool ReachesCopies() const;

  struct Target {
    raft::ReplicaId replica;
    Address<Replica> address;
    bool here = false;     // whether it is on this node
    bool guessed = false;  // whether the leader was unknown
    bool watched = false;  // whether this node will hear of it when another replica leads
    raft::Term term = {};  // Leader::term when it was chosen
  };
  // The nodes that one request has tried since the last known change of leader.
  struct Tried {
    raft::Term term;
    std::vector<uint32_t> nodes;
  };
  // The leader or, if it is unknown, the most likely replica, leaving out those in `tried`. kUnavailable: none is left
  // whose node is there.
  absl::StatusOr<Target> Find(ShardId shard, Tried& tried);
  // The names of the nodes with the shard's confirmed members.
  std::vector<std::string> NodesOf(ShardId shard) const;
  // The same without the members that are moving away, unless all of them are.
  std::vector<std::string> StayingNodesOf(ShardId shard) const;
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

  // The names of the nodes with replicas that gossip does not know: this node has not heard of them since it started.
  std::vector<std::string> UnknownNodes() const;

  // This node's number in the map; 0 if it has none yet.
  uint32_t OwnNumber() const;
  // The node of a replica, by name; "node 7" if its name is unknown.
  std::string NodeNameOf(raft::ReplicaId replica) const;
  // For people: which of the shard's copies lead, or why none does.
  std::string Describe(ShardId shard) const;
  // The same, with the cause of a refusal in parentheses unless the description says that already.
  std::string Describe(ShardId shard, absl::string_view cause) const;

 private:
  struct alignas(8) ShardCounts {
    int founding;
    int size;
  };
  // Tells of the splits between these two maps.
  void AnnounceSplits(const ShardMap& before, const ShardMap& after);

  // The nodes with copies of the shard, and those of them that cannot be reached.
  struct Copies {
    std::vector<std::string> nodes, missing;

    bool HasQuorum() const { return nodes.size() - missing.size() > nodes.size() / 2; }
  };
  Copies CopiesAmong(const std::vector<raft::ReplicaId>& replicas) const;
  Copies CopiesOf(ShardId shard) const;

  struct Route {
    Leader leader;
    // Whether the local replica knows a leader. `leader` cannot tell, since requests that fail change it.
    bool led = false;
    bool heard = false;            // whether a heartbeat has named `leader`
    std::optional<Target> cached;  // spares lookups as long as the leader stays
  };
  // Returns whether that is news.
  bool Change(Route& route, Leader leader) TROUPE_REQUIRES(mutex_);
  // The next replica to try, without its address.
  std::optional<Target> Choose(ShardId shard, const Route& route, const Tried& tried) const TROUPE_REQUIRES(mutex_);

  Cluster& cluster_;
  std::atomic<ShardCounts> counts_;  // written under the mutex
  std::atomic<bool> knows_shards_ = false;
  std::atomic<bool> restoring_ = false;
  std::atomic<uint64_t> number_floor_ = 0;
  std::atomic<bool> has_origin_ = false;
  std::function<void(ShardId)> tell_;
  std::atomic<uint64_t> epoch_ = 1;

  mutable Mutex mutex_;
  std::shared_ptr<const ClusterMap> map_ TROUPE_GUARDED_BY(mutex_) = std::make_shared<const ClusterMap>();
  std::map<ShardId, Route> routes_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_ROUTES_H_
