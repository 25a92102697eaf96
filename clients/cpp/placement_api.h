// The operator's calls on replica placement and upgrades. PlacementClient makes them over the network; tests can fake
// them. proto/troupe/cluster/v1/placement.proto describes the messages and errors.
//
// Every call blocks for at most `timeout`, and is safe to retry. A change returns once it is committed to the cluster
// map. The moves follow, and GetPlacement shows their progress.
#ifndef TROUPE_CLIENTS_CPP_PLACEMENT_API_H_
#define TROUPE_CLIENTS_CPP_PLACEMENT_API_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

class PlacementApi {
 public:
  virtual ~PlacementApi() = default;

  // Any node answers from its own map, so a later call may return an older epoch.
  virtual absl::StatusOr<cluster::v1::Placement> GetPlacement(absl::Duration timeout) = 0;
  // Starts or undoes moving all leaders off a node, which keeps its replicas.
  virtual absl::Status DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration timeout) = 0;
  // Starts or cancels moving all replicas off a node, which then leaves the cluster.
  virtual absl::StatusOr<cluster::v1::DecommissionNodeResponse> DecommissionNode(
      const cluster::v1::DecommissionNodeRequest& request, absl::Duration timeout) = 0;
  // Pauses or resumes rebalancing, changes the replication factor, splits shards, or turns pacing off or on.
  virtual absl::Status ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request,
                                          absl::Duration timeout) = 0;
  // The cluster version, and what each node supports.
  virtual absl::StatusOr<cluster::v1::Upgrade> GetUpgrade(absl::Duration timeout) = 0;
  // Raises the cluster version. After that, the nodes cannot be rolled back.
  virtual absl::StatusOr<cluster::v1::Upgrade> FinalizeUpgrade(absl::Duration timeout) = 0;
  // Reserves disk space for a restore, for 30 s.
  virtual absl::StatusOr<cluster::v1::ReserveSpaceResponse> ReserveSpace(
      const cluster::v1::ReserveSpaceRequest& /*request*/, absl::Duration /*timeout*/) {
    return absl::UnimplementedError("this PlacementApi cannot reserve space");
  }
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_PLACEMENT_API_H_
