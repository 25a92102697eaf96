// What the command keyspace shares with import and restore.
#ifndef TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYSPACE_H_
#define TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYSPACE_H_

#include <string>

#include "absl/status/status.h"
#include "apps/cli/commands/command_call.h"

namespace troupe {

// Waits while the keyspace is being deleted or emptied for its replacement, and shows how much is left.
absl::Status AwaitKeyspaceRemoval(CommandCall call, const std::string& name);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_KEYS_RUN_KEYSPACE_H_
