// Copies a cluster's keys, users, durable actors and keyspaces into an archive on standard output.
#ifndef TROUPE_APPS_CLI_BACKUP_ARCHIVE_BACKUP_H_
#define TROUPE_APPS_CLI_BACKUP_ARCHIVE_BACKUP_H_

#include "apps/cli/commands/command_call.h"

namespace troupe {

ExitCode BackUpToStandardOutput(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_ARCHIVE_BACKUP_H_
