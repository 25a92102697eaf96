// The subcommands of actor that change something.
#ifndef TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CHANGES_H_
#define TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CHANGES_H_

#include <string>

#include "apps/cli/commands/command_call.h"

namespace troupe {

// Takes TYPE:ID, or a TYPE without a colon. So an unset shell variable in place of an ID cannot select all actors.
ExitCode RunActorReplay(CommandCall call);
ExitCode RunActorSkip(CommandCall call);
ExitCode RunActorDelete(CommandCall call);
ExitCode RunActorForget(CommandCall call);

// What the prompt says before it runs these; see ConsequenceFunction.
std::string ActorReplayConsequence(CommandCall call);
std::string ActorSkipConsequence(CommandCall call);
std::string ActorDeleteConsequence(CommandCall call);
std::string ActorForgetConsequence(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_ACTORS_RUN_ACTOR_CHANGES_H_
