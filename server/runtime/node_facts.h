// What a node tells operators about itself.
#ifndef TROUPE_SERVER_RUNTIME_NODE_FACTS_H_
#define TROUPE_SERVER_RUNTIME_NODE_FACTS_H_

#include <map>
#include <string>

#include "kvstore/admin/cluster_service.h"
#include "kvstore/directory/data_dir.h"
#include "kvstore/storage/disk_space.h"
#include "server/config/node_config.h"
#include "server/runtime/resources.h"

namespace troupe {

// For a node that waits for the bootstrap election, and has no services yet.
cluster::v1::NodeInfo DescribeUnstarted(const NodeConfig& config, const DataDir& directory, const std::string& address,
                                        Duration uptime);

// `chosen` has the values that the node has picked for settings that were left empty.
NodeFacts FactsOf(const ParsedConfig& parsed, const std::map<std::string, std::string>& chosen,
                  const DataDir& directory, Instant now);

// For NodeFacts::resources.
ResourceUse MeasureResources(const Resources& planned, const DiskUse& disk);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_FACTS_H_
