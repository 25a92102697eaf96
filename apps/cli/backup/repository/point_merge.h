// Turns a restore point into an ordinary backup, by merging its full copies and their later changes in TMPDIR.
#ifndef TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_MERGE_H_
#define TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_MERGE_H_

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_reader.h"
#include "apps/cli/backup/repository/repository.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {

// Selects the rows that a command needs, so that the others take no space in TMPDIR. Null selects all.
using PointRowFilter = std::function<bool(SystemKind kind, std::string_view key)>;

// Every file is checked before this returns.
absl::StatusOr<BackupReader> MergePoint(const Repository& repository, const NamedPoint& point,
                                        const PointRowFilter& filter, ProgressLine& progress);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_REPOSITORY_POINT_MERGE_H_
