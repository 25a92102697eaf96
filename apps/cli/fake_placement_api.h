#ifndef TROUPE_APPS_CLI_FAKE_PLACEMENT_API_H_
#define TROUPE_APPS_CLI_FAKE_PLACEMENT_API_H_

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "clients/cpp/placement_api.h"

namespace troupe {

// Records changes, and answers GetPlacement from a script. The other calls fail while `failure` is not OK.
class FakePlacementApi final : public PlacementApi {
 public:
  absl::Status failure;
  // Each GetPlacement takes the first. The last one stays.
  std::deque<absl::StatusOr<cluster::v1::Placement>> placements = {cluster::v1::Placement()};
  std::function<void()> on_get_placement = [] {};
  cluster::v1::Upgrade upgrade;
  // As in "drain name: "n2" undo: true".
  std::vector<std::string> changes;

  absl::StatusOr<cluster::v1::Placement> GetPlacement(absl::Duration) override {
    on_get_placement();
    absl::StatusOr<cluster::v1::Placement> answer = placements.front();
    if (placements.size() > 1) placements.pop_front();
    return answer;
  }

  absl::Status DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration) override {
    return Change("drain " + request.ShortDebugString());
  }

  absl::StatusOr<cluster::v1::DecommissionNodeResponse> DecommissionNode(
      const cluster::v1::DecommissionNodeRequest& request, absl::Duration) override {
    if (!Change("decommission " + request.ShortDebugString()).ok()) return failure;
    cluster::v1::DecommissionNodeResponse response;
    response.set_node_id("id-" + request.name());
    return response;
  }

  absl::Status ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request, absl::Duration) override {
    return Change("configure " + request.ShortDebugString());
  }

  absl::StatusOr<cluster::v1::Upgrade> GetUpgrade(absl::Duration) override {
    if (!failure.ok()) return failure;
    return upgrade;
  }

  absl::StatusOr<cluster::v1::Upgrade> FinalizeUpgrade(absl::Duration) override {
    if (!Change("finalize").ok()) return failure;
    upgrade.set_cluster_version(upgrade.newest_version());
    return upgrade;
  }

 private:
  absl::Status Change(const std::string& description) {
    if (failure.ok()) changes.push_back(description);
    return failure;
  }
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_FAKE_PLACEMENT_API_H_
