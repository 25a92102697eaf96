// Gives an empty cluster its shards before a large restore, while a split has nothing to copy.
#ifndef TROUPE_APPS_CLI_BACKUP_RESTORE_SPLITS_H_
#define TROUPE_APPS_CLI_BACKUP_RESTORE_SPLITS_H_

#include <cstdint>

#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"

namespace troupe {

// Orders the splits that the cluster's policy wants for `bytes`, and waits while they make progress. A restore works
// without them, so a failure only prints a note.
//
// `bytes` is uncompressed, whereas the policy later measures sizes on disk. Since shards never merge, the splits stop
// at `source_shards`, the number that the backed-up cluster had.
void SplitBeforeRestore(CommandCall call, uint64_t bytes, uint32_t source_shards, Patience& patience);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_RESTORE_SPLITS_H_
