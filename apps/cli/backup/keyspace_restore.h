// Restores a backup's etcd keyspaces. Each stays closed until it is complete, and records which backup it came from.
// A repeated restore therefore fills the closed ones again, and leaves the open ones, which clients may have changed.
// With --replace, it discards whatever else has their names.
#ifndef TROUPE_APPS_CLI_BACKUP_KEYSPACE_RESTORE_H_
#define TROUPE_APPS_CLI_BACKUP_KEYSPACE_RESTORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>

#include "absl/status/status.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"

namespace troupe {

// Call the methods in this order. They retry transient errors. kAlreadyExists is a refusal whose message has the
// remedy.
class KeyspaceRestore {
 public:
  KeyspaceRestore(CommandCall call, const BackupReader& backup, Patience& patience, ProgressLine& progress)
      : call_(call), backup_(backup), patience_(patience), progress_(progress) {}

  // Finds the keyspaces that the command's flags select. kDataLoss: a file is damaged. kNotFound: the backup lacks one.
  absl::Status VerifyFiles();
  // Finds out what is left to write, and changes nothing.
  absl::Status CheckCluster(bool again);
  // Takes the names, so that no client finds an empty `default` or creates it.
  absl::Status CreateClosed();
  absl::Status WriteAndOpen();

  // The size of the rows that VerifyFiles has selected.
  uint64_t selected_bytes() const { return selected_bytes_; }
  size_t written() const { return heads_.size(); }
  size_t kept() const { return kept_; }

 private:
  absl::Status WriteFile(BackupReader::SystemRows rows);
  // The rows belong to one keyspace.
  absl::Status WriteBatch(const std::string& name, std::span<const BackupApi::SystemRow> rows);

  const CommandCall call_;
  const BackupReader& backup_;
  Patience& patience_;
  ProgressLine& progress_;
  std::map<std::string, BackupApi::SystemRow, std::less<>> heads_;  // of the keyspaces to write, by name
  std::map<std::string, int64_t> cluster_revisions_;                // what each name had reached in this cluster
  size_t kept_ = 0;
  uint64_t selected_bytes_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_KEYSPACE_RESTORE_H_
