// The subcommands of actor that change something.
#ifndef TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_
#define TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_

#include "apps/cli/commands/command_call.h"

namespace troupe {

// Takes TYPE:ID, or a TYPE without a colon. So an unset shell variable in place of an ID cannot select all actors.
ExitCode RunActorReplay(CommandCall call);
ExitCode RunActorSkip(CommandCall call);
ExitCode RunActorDelete(CommandCall call);
ExitCode RunActorForget(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_
