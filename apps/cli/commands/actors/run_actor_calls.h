// The parts of ask and tell that other commands use to send a message to an actor.
#ifndef TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CALLS_H_
#define TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CALLS_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "apps/cli/commands/command_call.h"

namespace troupe {

// Prints the cause of a failed ask or tell to the actor `name`, with a remedy, and returns the exit code. If the
// message may have been delivered, `on_retry` follows, which says what repeating the command would do.
ExitCode PrintCallFailure(CommandCall call, const std::string& name, const absl::Status& status,
                          std::string_view on_retry);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CALLS_H_
