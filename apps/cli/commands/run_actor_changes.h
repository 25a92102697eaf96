// The subcommands of actor that change something. RunActor has checked their flags.
#ifndef TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_
#define TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_

#include <string>

#include "apps/cli/commands/command_call.h"

namespace troupe {

// `name` is TYPE:ID, or a TYPE without a colon. So an unset shell variable in place of an ID cannot select all actors.
ExitCode RunActorReplay(CommandCall call, const std::string& name);
ExitCode RunActorSkip(CommandCall call, const std::string& name);
ExitCode RunActorDelete(CommandCall call, const std::string& name);
ExitCode RunActorForget(CommandCall call, const std::string& type);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_RUN_ACTOR_CHANGES_H_
