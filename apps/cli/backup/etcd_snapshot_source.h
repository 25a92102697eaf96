// The file of `etcdctl snapshot save`, or a member's database, as the input of an import.
#ifndef TROUPE_APPS_CLI_BACKUP_ETCD_SNAPSHOT_SOURCE_H_
#define TROUPE_APPS_CLI_BACKUP_ETCD_SNAPSHOT_SOURCE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <istream>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_io.h"
#include "apps/cli/backup/import_record.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/etcd/snapshot/snapshot_reader.h"

namespace troupe {

// The file begins with the number of page 0, and no JSON does.
inline bool LooksLikeEtcdSnapshot(std::istream& in) { return in.peek() == 0; }

// Call Open first.
class EtcdSnapshotSource {
 public:
  explicit EtcdSnapshotSource(CommandCall call) : call_(call) {}

  // Checks all of the command's FILE, which `in` reads. A pipe is copied to a temporary file, once its header
  // has been checked.
  absl::Status Open(std::istream& in);

  const etcd::SnapshotSummary& summary() const { return reader_->summary(); }
  // Calls `take` with each key, which may be beyond Troupe's limits, and stops with its first error.
  absl::Status ReadKeys(const std::function<absl::Status(ImportRecord)>& take) const;

 private:
  absl::StatusOr<LocalFile> CopyToTmpdir(std::istream& in);
  absl::StatusOr<std::string> Read(uint64_t offset, size_t bytes);
  // Shows the progress of Open, and fails after Ctrl-C.
  absl::Status CountBytes(size_t bytes);

  const CommandCall call_;
  std::optional<ProgressLine> opening_;
  uint64_t bytes_read_ = 0;
  absl::StatusOr<LocalFile> file_;
  absl::StatusOr<etcd::SnapshotReader> reader_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_ETCD_SNAPSHOT_SOURCE_H_
