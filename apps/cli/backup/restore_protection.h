// Keeps a restore from opening data to everybody that needed a login in the cluster that was backed up.
#ifndef TROUPE_APPS_CLI_BACKUP_RESTORE_PROTECTION_H_
#define TROUPE_APPS_CLI_BACKUP_RESTORE_PROTECTION_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"

namespace troupe {

// Whether the cluster admits only callers with a certificate or a token.
absl::StatusOr<bool> RequiresTls(CommandCall call, Patience& patience);
// Whether these rows of users enable authentication on etcd's port.
bool RequiresEtcdLogin(const BackupReader::SystemRows& users);

// Changes nothing. kAlreadyExists is a refusal whose message has the remedy.
absl::Status CheckProtection(CommandCall call, const BackupReader& backup, Patience& patience);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_RESTORE_PROTECTION_H_
