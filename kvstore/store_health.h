// What the store of a node knows to be wrong: shards without a leader, a disk that is damaged, full or too slow. It
// reports to the node's Health.
#ifndef TROUPE_KVSTORE_STORE_HEALTH_H_
#define TROUPE_KVSTORE_STORE_HEALTH_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "cluster/cluster.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/replica/beats.h"
#include "kvstore/routes.h"
#include "kvstore/storage/disk.h"

namespace troupe {

class StoreHealth {
 public:
  // An election is over before that.
  static constexpr Duration kWithoutLeader = absl::Seconds(3);

  // All must outlive this object.
  StoreHealth(Cluster& cluster, const Routes& routes, Disk disk, size_t max_queued_log_bytes)
      : cluster_(cluster), routes_(routes), disk_(disk), max_queued_log_bytes_(max_queued_log_bytes) {}

  // Looks at everything. `shards` are those with a copy here. To be called about once a second, by one thread at a
  // time.
  void Look(const std::vector<ShardId>& shards);

  // Tells what the disk is like. To be called about once a second.
  void LookAtDisk(const Beats::DiskNews& disk);
  // Tells which live nodes this one is cut off from.
  void LookAtLinks(const std::set<uint32_t>& unreachable);
  // Tells of an error of the state store; only damage and a full disk matter here. May be called on any thread.
  void Failed(const absl::Status& error);
  // Tells what becomes of a shard's damaged copy here. May be called on any thread.
  void Healed(ShardId shard, const std::string& text);

 private:
  Instant Now() const { return cluster_.system().executor().Now(); }

  Cluster& cluster_;
  const Routes& routes_;
  const Disk disk_;
  const size_t max_queued_log_bytes_;
  std::map<ShardId, Instant> leaderless_;  // since when
};

// The subject of the problem that shards do not serve.
inline constexpr char kShardsSubject[] = "shards";

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_HEALTH_H_
