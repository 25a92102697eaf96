// Writes those of a backup's keys that the cluster lacks, with several batches in flight while the next is read.
#ifndef TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
#define TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_

#include <cstddef>
#include <deque>
#include <future>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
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
  struct SentBatch {
    size_t keys = 0;
    size_t bytes = 0;
    absl::Time sent;
    std::future<absl::StatusOr<BackupApi::RestoredKeys>> result;
  };

  absl::Status Add(BackupReader::Keys keys);
  absl::Status Send();
  absl::Status AwaitOldest();

  const CommandCall call_;
  ProgressLine& progress_;
  const bool cluster_had_keys_;
  BackupApi::RestoredKeys counts_;
  BackupReader::Keys batch_;
  size_t batch_bytes_ = 0;
  // How many batches may be in flight. It grows while they are quick, which hides the distance to the cluster, and
  // shrinks when they are slow, since more of them would then only queue up and time out.
  size_t window_ = 1;
  size_t bytes_in_flight_ = 0;
  std::deque<SentBatch> in_flight_;  // last, because destroying it waits for calls that use the other members
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_KEY_RESTORE_H_
