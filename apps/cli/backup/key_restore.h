// Writes those of a backup's keys that the cluster lacks, in parallel batches that together have at most kMaxPageBytes.
#ifndef TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
#define TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_

#include <cstddef>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/backup_api.h"

namespace troupe {

class KeyRestore {
 public:
  KeyRestore(CommandCall call, ProgressLine& progress, bool cluster_had_keys)
      : call_(call), progress_(progress), cluster_had_keys_(cluster_had_keys) {}

  // The revisions must have been raised. Retries transient errors. kDataLoss: a file is damaged.
  absl::Status Write(const BackupReader& backup);
  const BackupApi::RestoredKeys& counts() const { return counts_; }

 private:
  absl::Status Add(BackupReader::Keys keys);
  absl::Status Flush();
  void Count(size_t sent, BackupApi::RestoredKeys result);

  const CommandCall call_;
  ProgressLine& progress_;
  const bool cluster_had_keys_;
  BackupApi::RestoredKeys counts_;
  CallWindow window_;
  std::vector<BackupReader::Keys> batches_;
  size_t batched_keys_ = 0;
  size_t batched_bytes_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
