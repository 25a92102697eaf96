// The parts of the command table that have files of their own. Commands() joins them.
#ifndef TROUPE_APPS_CLI_COMMANDS_COMMAND_GROUPS_H_
#define TROUPE_APPS_CLI_COMMANDS_COMMAND_GROUPS_H_

#include <vector>

#include "apps/cli/commands/commands.h"

namespace troupe {

// Every command that lists something understands this one.
inline constexpr Flag kWatchFlag = {.name = "--watch",
                                    .value = "2s",
                                    .summary = "repeat the command at this interval (default 2s)",
                                    .value_optional = true};

std::vector<Command> KeyCommands();
std::vector<Command> CoordinationCommands();
std::vector<Command> ClusterCommands();
std::vector<Command> PlacementCommands();
std::vector<Command> ActorCommands();
std::vector<Command> PubSubCommands();
std::vector<Command> MessagingCommands();
std::vector<Command> AuthCommands();

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COMMAND_GROUPS_H_
