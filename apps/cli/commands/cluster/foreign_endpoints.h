// The problem that only a client can see: its endpoints belong to different clusters.
#ifndef TROUPE_APPS_CLI_COMMANDS_CLUSTER_FOREIGN_ENDPOINTS_H_
#define TROUPE_APPS_CLI_COMMANDS_CLUSTER_FOREIGN_ENDPOINTS_H_

#include "apps/cli/commands/command_call.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

// Adds a problem to `status` for each endpoint at which another cluster answers.
void ReportForeignEndpoints(CommandCall call, KvApi::ClusterStatus& status);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_CLUSTER_FOREIGN_ENDPOINTS_H_
