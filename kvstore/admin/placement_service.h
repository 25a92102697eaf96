// The logic of troupe.cluster.v1.PlacementService, below gRPC. A change reads the cluster map from its leader, applies
// a function of placement/operator_changes.h, and writes the result by compare-and-swap.
//
// Read next: placement_observer.h, placement_report.h, placement_health.h, placement_upgrade.h, split_report.h.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_SERVICE_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_SERVICE_H_

#include <functional>
#include <string>
#include <vector>

#include "cluster/operators/done.h"
#include "kvstore/admin/placement_observer.h"
#include "kvstore/service/router.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// The service is thread-safe and never blocks. Cluster, router and observer must outlive it.
class PlacementService {
 public:
  PlacementService(Cluster& cluster, Router& router, const PlacementObserver& observer)
      : cluster_(cluster), router_(router), observer_(observer) {}

  void GetPlacement(const cluster::v1::GetPlacementRequest& request, Duration timeout,
                    Done<cluster::v1::Placement> done);
  void DrainNode(const cluster::v1::DrainNodeRequest& request, Duration timeout,
                 Done<cluster::v1::DrainNodeResponse> done);
  void DecommissionNode(const cluster::v1::DecommissionNodeRequest& request, Duration timeout,
                        Done<cluster::v1::DecommissionNodeResponse> done);
  void ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request, Duration timeout,
                          Done<cluster::v1::ConfigurePlacementResponse> done);
  void ReserveSpace(const cluster::v1::ReserveSpaceRequest& request, Duration timeout,
                    Done<cluster::v1::ReserveSpaceResponse> done);
  void GetUpgrade(const cluster::v1::GetUpgradeRequest& request, Duration timeout, Done<cluster::v1::Upgrade> done);
  void FinalizeUpgrade(const cluster::v1::FinalizeUpgradeRequest& request, Duration timeout,
                       Done<cluster::v1::Upgrade> done);

  // For changes that no operator has asked for. `change` may run several times, on any thread.
  Future<void> ChangeMap(std::function<absl::Status(ClusterMap&)> change, Duration timeout);

 private:
  using StatusDone = absl::AnyInvocable<void(absl::Status)>;
  // Edits a copy of the map. It runs again after each lost compare-and-swap, and after it has returned kUnavailable.
  template <typename Response>
  using Edit = std::function<absl::StatusOr<Response>(ClusterMap&)>;

  template <typename Response>
  void Change(Edit<Response> edit, Instant deadline, Done<Response> done);
  void ReadMap(Instant deadline, Done<ClusterMap> done);
  // Ends when this node routes by the new map, and around a restore all live nodes. kAborted: another change came
  // first.
  void Commit(ClusterMap before, ClusterMap after, Instant deadline, Done<ClusterMap> done);
  // Ends when each live node has taken the map, or with the error of one that has not. That one pulls it later.
  void Distribute(const ClusterMap& map, const std::vector<std::string>& nodes, Instant deadline, StatusDone done);
  absl::Status CheckAdmitted(const ClusterMap& map, const std::string& name) const;

  void Finalize(Instant deadline, Done<cluster::v1::Upgrade> done);
  // Changes nothing unless all nodes are ready.
  void RaiseFormats(const ClusterMap& map, Instant deadline, StatusDone done);
  void AnnounceVersion(ClusterMap map, Instant deadline, Done<cluster::v1::Upgrade> done);
  void DescribeUpgrade(const ClusterMap& map, Instant deadline, Done<cluster::v1::Upgrade> done);

  Duration Left(Instant deadline) const { return deadline - router_.executor().Now(); }
  // For a request whose failure must leave time for an answer.
  Duration StepTimeout(Instant deadline) const;

  Cluster& cluster_;
  Router& router_;
  const PlacementObserver& observer_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_SERVICE_H_
