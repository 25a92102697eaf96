// Decides when a node that has started can stand in for another, so that the next node may be stopped. /readyz?synced
// reports it. Pure: the caller passes snapshots and the time.
//
// A node is synced once all this has held, each part at some moment since its start:
//
//   - Each replica that the map gives the node has been a voter and in sync. A standby need only be in sync.
//   - No group lists an earlier data directory of the node's name.
//   - Every live storage node has answered. Two nodes can both be in sync with a leader on a third, and still be unable
//     to elect its successor.
//
// It then stays synced. Otherwise load, a move or another node's failure could take all nodes out of a load balancer.
#ifndef TROUPE_KVSTORE_ADMIN_SYNC_CHECK_H_
#define TROUPE_KVSTORE_ADMIN_SYNC_CHECK_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "cluster/swim/message.h"
#include "kvstore/admin/placement_snapshot.h"

namespace troupe {

class SyncCheck {
 public:
  // A voter's group that has had no leader for this long is skipped, so that one lost shard leaves the others in
  // service.
  static constexpr Duration kLeaderPatience = absl::Seconds(10);
  static constexpr char kNotChecked[] = "the replicas have not been checked yet";

  explicit SyncCheck(std::string node_id) : node_id_(std::move(node_id)) {}

  // No quorum counts on a node without storage, so it is synced without asking anybody.
  void SkipIfApplicationNode(const ClusterMap& map);
  // `snapshot` must come from PlacementObserver::Observe, which asks the `members`.
  void Update(const PlacementSnapshot& snapshot, const std::vector<swim::Member>& members, Instant now);

  bool synced() const { return why_not_.empty(); }
  // Empty once the node is synced. It names shards but no nodes, since anybody may read it.
  const std::string& why_not() const { return why_not_; }

 private:
  // These return what the node still waits for, or an empty text.
  std::string CheckGroups(const PlacementSnapshot& snapshot, const ClusterMap::Node& self, Instant now);
  std::string CheckReplica(ShardId shard, const ClusterMap::Group& group, const std::optional<ShardState>& state,
                           uint32_t self, Instant now);
  std::string CheckMembers(const PlacementSnapshot& snapshot, const std::vector<swim::Member>& members);

  const std::string node_id_;
  std::string why_not_ = kNotChecked;
  // Under load, there may be no moment at which all replicas are in sync together.
  std::set<ShardId> were_in_sync_;
  std::map<ShardId, Instant> leaderless_since_;
  std::map<std::string, uint64_t> answered_;  // by node ID: the generation that has answered
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_SYNC_CHECK_H_
