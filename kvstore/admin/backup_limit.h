// Warns before the durable actors outgrow an archive. apps/cli/backup/archive_backup.cc enforces that limit.
#ifndef TROUPE_KVSTORE_ADMIN_BACKUP_LIMIT_H_
#define TROUPE_KVSTORE_ADMIN_BACKUP_LIMIT_H_

#include <cstdint>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/health/health.h"

namespace troupe {

inline std::optional<Problem> BackupLimitWarning(uint64_t actor_bytes) {
  constexpr uint64_t kLimitGiB = 135;
  const uint64_t gib = actor_bytes >> 30;
  // The size is an estimate, and a backup adds some bytes to each row.
  if (gib < kLimitGiB * 2 / 3) return std::nullopt;
  return Problem{.summary = absl::StrCat("durable actors, topics and keyspaces hold about ", gib,
                                         " GiB, and `backup -` fails above about ", kLimitGiB, " GiB"),
                 .remedy = "back up to a directory or through rclone, which has no such limit"};
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_LIMIT_H_
