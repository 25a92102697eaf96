// Turns the text of a node's settings into what its parts take.
#ifndef TROUPE_SERVER_RUNTIME_DERIVED_SETTINGS_H_
#define TROUPE_SERVER_RUNTIME_DERIVED_SETTINGS_H_

#include <map>
#include <string>
#include <vector>

#include "kvstore/directory/data_dir.h"
#include "server/node/node.h"
#include "server/runtime/node_files.h"
#include "server/runtime/node_options.h"

namespace troupe {

DiskReserve ReserveOf(const NodeConfig& config);
// The shards that the data of release 0.1 is migrated to, and a node's guess until it has a cluster map.
ShardId LegacyShards(const NodeOptions& options);
ShardId NewClusterShards(const NodeOptions& options);
PlacementSettings PlacementOf(const NodeOptions& options);
GossipSettings GossipOf(const NodeConfig& config);
// The settings on which the nodes of --bootstrap-expect must agree.
std::map<std::string, std::string> BootstrapSettings(const NodeOptions& options);
void WarnOfIgnoredSettings(const NodeConfig& config, const ClusterMap& map);
// The nodes that the operator names, and those that this node knew before.
std::vector<std::string> Seeds(const NodeConfig& config, const DataDir& directory, const std::string& self);

// How long a node that has just bootstrapped, or joined the winner of its election, waits for another cluster's
// claim before it serves. One on a loopback address does not wait, since such nodes are bootstrapped all the time in
// development and tests.
Duration TimeForClaims(const NodeFiles& files, const std::string& advertised);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_DERIVED_SETTINGS_H_
