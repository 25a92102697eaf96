// Drains and decommissions nodes, controls rebalancing and finalizes upgrades, through any node of a cluster.
//
//   troupe::PlacementClient client({"127.0.0.1:7101"});
//   absl::StatusOr<cluster::v1::Placement> placement = client.GetPlacement(absl::Seconds(5));
//
//   Threads:  any.
//   Failover: a call moves to the next endpoint if a node is unreachable, unavailable or too old for the call. After a
//             timeout, the following call starts at the next endpoint.
//   Members:  DecommissionNode adds the other live members to the endpoints, because a decommissioned node exits.
//   Errors:   as in placement.proto.
//
// Read next: placement_api.h.
#ifndef TROUPE_CLIENTS_CPP_PLACEMENT_CLIENT_H_
#define TROUPE_CLIENTS_CPP_PLACEMENT_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/placement_api.h"

namespace troupe {

class PlacementClient final : public PlacementApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit PlacementClient(std::vector<std::string> endpoints);
  PlacementClient(std::vector<std::string> endpoints, ClientOptions options);
  PlacementClient(const PlacementClient&) = delete;
  PlacementClient& operator=(const PlacementClient&) = delete;
  ~PlacementClient() override;

  absl::StatusOr<cluster::v1::Placement> GetPlacement(absl::Duration timeout) override;
  absl::Status DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::DecommissionNodeResponse> DecommissionNode(
      const cluster::v1::DecommissionNodeRequest& request, absl::Duration timeout) override;
  absl::Status ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request,
                                  absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::Upgrade> GetUpgrade(absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::Upgrade> FinalizeUpgrade(absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::ReserveSpaceResponse> ReserveSpace(const cluster::v1::ReserveSpaceRequest& request,
                                                                 absl::Duration timeout) override;

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  class Endpoints;

  const internal::ClientPtr<Endpoints> endpoints_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_PLACEMENT_CLIENT_H_
