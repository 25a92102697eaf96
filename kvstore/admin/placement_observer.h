// Collects a PlacementSnapshot from this node's map, gossip, heartbeats and the groups' leaders.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_OBSERVER_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_OBSERVER_H_

#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "kvstore/service/router.h"
#include "kvstore/store/store_health.h"

namespace troupe {

struct NodeConditions;
struct PlacementSnapshot;
struct ProfiledNode;

// Thread-safe, and never blocks. Cluster and router must outlive it.
class PlacementObserver {
 public:
  PlacementObserver(Cluster& cluster, Router& router, std::shared_ptr<const Beats> beats, Duration replace_after);

  // Groups that do not answer within `timeout` have no state in the snapshot, and such members count as down.
  void Observe(Duration timeout, absl::AnyInvocable<void(PlacementSnapshot)> done) const;
  // Sends no request. `states` are those that the caller has from the router.
  PlacementSnapshot ObserveLocally(const std::vector<std::optional<ShardState>>& states) const;
  NodeConditions Conditions(const ClusterMap& map) const;
  StalledShards Stalled() const;

  // Fills in the profiles of the nodes that answer within `timeout`.
  void AskProfiles(const std::vector<ProfiledNode>& nodes, Duration timeout,
                   absl::AnyInvocable<void(std::vector<ProfiledNode>)> done) const;

 private:
  std::vector<ProfiledNode> NodesNotIn(const ClusterMap& map) const;

  Cluster& cluster_;
  Router& router_;
  const std::shared_ptr<const Beats> beats_;
  const Duration replace_after_;
  const Instant started_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_OBSERVER_H_
