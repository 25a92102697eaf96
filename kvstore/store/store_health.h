// What the store of a node knows to be wrong: shards that have no leader or are stalled, nodes that are missing, hang
// or are cut off, a disk that is damaged, full or too slow. It reports to the node's Health.
#ifndef TROUPE_KVSTORE_STORE_STORE_HEALTH_H_
#define TROUPE_KVSTORE_STORE_STORE_HEALTH_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/storage/disk.h"
#include "kvstore/store/routes.h"

namespace troupe {

using StalledShards = std::map<ShardId, Beats::Leadership>;
// Includes the map group.
StalledShards StalledAmong(std::map<ShardId, Beats::Leadership> leaders);

class StoreHealth {
 public:
  // An election is over before that.
  static constexpr Duration kWithoutLeader = absl::Seconds(3);

  // All must outlive this object.
  StoreHealth(Cluster& cluster, const Routes& routes, const Beats& beats, Disk disk, size_t max_queued_log_bytes)
      : cluster_(cluster), routes_(routes), beats_(beats), disk_(disk), max_queued_log_bytes_(max_queued_log_bytes) {}

  // Looks at everything. `shards` are those with a copy here. To be called about once a second, by one thread at a
  // time.
  void Look(const std::vector<ShardId>& shards);

  // Tells what the disk is like. To be called about once a second.
  void LookAtDisk(const Beats::DiskNews& disk);
  // Tells which live nodes this one is cut off from.
  void LookAtLinks(const std::set<uint32_t>& unreachable);
  // Tells that a read of this node's files hangs.
  void ReadsHang();
  // Tells with which nodes a lane is stuck, in either direction.
  void LookAtStuckLanes(const std::set<uint32_t>& peers);
  // Finds peers that send heartbeats, but that this node cannot dial on another lane. To be called about once a second.
  void LookAtLanes(Transport& transport);
  // Tells of an error of the state store; only damage and a full disk matter here. May be called on any thread.
  void Failed(const absl::Status& error);
  // Tells what becomes of a shard's damaged copy here. May be called on any thread.
  void Healed(ShardId shard, const std::string& text);
  // As in CatchUpHost. These may be called on any thread.
  void Paced(ShardId shard, raft::ReplicaId follower);
  void HoldsWrites(raft::ReplicaId follower);
  void Outrun(ShardId shard, raft::ReplicaId follower);

 private:
  Instant Now() const { return cluster_.system().executor().Now(); }
  // These two return whether any shard can be read and written through this node.
  bool LookAtReplicas(const std::vector<ShardId>& shards, const StalledShards& stalled);
  bool LookAtRemoteLeaders(size_t working_leaders);
  void LookAtNodes();
  void LookAtDirectories();
  void LookAtWorkers();
  void LookAtLogWriter();
  void LookAtPacing();

  Cluster& cluster_;
  const Routes& routes_;
  const Beats& beats_;
  const Disk disk_;
  const size_t max_queued_log_bytes_;
  std::map<ShardId, Instant> leaderless_;   // since when
  std::map<uint32_t, Instant> undialable_;  // by node: since when a lane's dials have failed
  // These count calls, which come once a second.
  int looks_ = 0;
  int looks_without_leaders_ = 0;
  int looks_at_slow_disk_ = 0;
  int looks_at_stuck_log_ = 0;
  uint64_t log_rounds_ = 0;  // at the last look
  Mutex mutex_;
  std::map<uint32_t, Instant> writes_held_at_ TROUPE_GUARDED_BY(mutex_);  // by the follower's node
};

// The subject of the problem that shards do not serve.
inline constexpr char kShardsSubject[] = "shards";
// Followed by a node's name, the subject of the warning that writes wait for a replica there.
inline constexpr char kPacingSubject[] = "pacing for ";

// Whether every shard has more than one replica.
bool IsReplicated(const ClusterMap& map);

// StoreHealth reports these problems with a delay. `status` works them out anew, so that they agree with its counts.
bool IsRecomputedForStatus(std::string_view subject);
std::optional<Problem> StalledShardsProblem(const StalledShards& stalled, const Routes& routes,
                                            const std::string& self);
// For one of Routes::UnknownNodes.
Problem MissingNodeProblem(const std::string& node);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_STORE_HEALTH_H_
