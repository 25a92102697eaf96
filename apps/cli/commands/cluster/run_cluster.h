// What other commands share with actors.
#ifndef TROUPE_APPS_CLI_COMMANDS_CLUSTER_RUN_CLUSTER_H_
#define TROUPE_APPS_CLI_COMMANDS_CLUSTER_RUN_CLUSTER_H_

#include <functional>
#include <string>
#include <vector>

#include "apps/cli/commands/command_call.h"

namespace troupe {

std::string ActorJson(const KvApi::ActorView& actor);
// The names by which ask and tell take the actor's messages: the last part of each, or all of it if that is ambiguous.
std::vector<std::string> MessageNames(const KvApi::ActorView& actor);
// Calls `take` with every actor that the query finds, page by page. Says which nodes could not be asked.
ExitCode ForEachActor(CommandCall call, KvApi::ActorQuery query,
                      const std::function<void(const std::vector<KvApi::ActorView>&)>& take);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_CLUSTER_RUN_CLUSTER_H_
