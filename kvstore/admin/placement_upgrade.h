// Decides whether an upgrade may be finalized. Pure functions.
#ifndef TROUPE_KVSTORE_ADMIN_PLACEMENT_UPGRADE_H_
#define TROUPE_KVSTORE_ADMIN_PLACEMENT_UPGRADE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kvstore/placement/reconcile.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

struct ProfiledNode {
  std::string name;
  std::string id;
  std::optional<NodeProfile> profile;  // nothing until the node has answered
};

// The nodes that are live in gossip, or that may hold a replica. Ascending by name.
std::vector<ProfiledNode> UpgradeParticipants(const ClusterMap& map, const std::vector<swim::Member>& members);

// kFailedPrecondition, with the names and the remedy, unless all have answered and support the newest version.
absl::Status CheckCanFinalize(const std::vector<ProfiledNode>& nodes);

cluster::v1::Upgrade ReportUpgrade(uint32_t cluster_version, const std::vector<ProfiledNode>& nodes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_PLACEMENT_UPGRADE_H_
