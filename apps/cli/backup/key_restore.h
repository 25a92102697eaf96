// Writes a backup's keys to the cluster, in parallel batches that together have at most kMaxPageBytes.
#ifndef TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
#define TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_

#include <cstddef>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/commands/run.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

class KeyRestore {
 public:
  KeyRestore(CommandCall call, ProgressLine& progress) : call_(call), progress_(progress) {}

  // Retries transient errors. kDataLoss: a file is damaged.
  absl::Status Write(const BackupReader& backup);

 private:
  absl::Status Add(BackupReader::Keys keys);
  absl::Status Flush();

  const CommandCall call_;
  ProgressLine& progress_;
  CallWindow window_;
  std::vector<BackupReader::Keys> batches_;
  size_t batched_keys_ = 0;
  size_t batched_bytes_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
