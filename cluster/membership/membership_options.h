// The options of a node's membership.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_OPTIONS_H_
#define TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_OPTIONS_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/random.h"
#include "cluster/node_identity.h"
#include "cluster/swim/config.h"

namespace troupe {

struct MembershipOptions {
  NodeIdentity self;
  std::vector<std::string> seeds;  // addresses
  swim::Config swim;
  Random random;
  // Called when this node must not go on in the cluster; ends the process.
  std::function<void(absl::Status)> refused;
  std::function<bool()> is_storage_node = [] { return true; };
  // See ClusterOptions.
  std::function<absl::Status(const std::string& peer)> check_earlier_release = nullptr;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_MEMBERSHIP_OPTIONS_H_
