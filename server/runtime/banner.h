// What NodeMain prints to standard output while the node starts.
#ifndef TROUPE_SERVER_RUNTIME_BANNER_H_
#define TROUPE_SERVER_RUNTIME_BANNER_H_

#include <string>

#include "cluster/app/app.h"
#include "server/config/node_config.h"
#include "server/runtime/node_runtime.h"

namespace troupe {

// For a runtime that is open, before it waits for its cluster.
std::string StartupNotes(const NodeConfig& config, const NodeRuntime& runtime);
// For a runtime that serves.
std::string Banner(const NodeConfig& config, NodeRuntime& runtime, const App& app);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_BANNER_H_
