// Opens a survivor's log store, or sets it aside if it is damaged.
#ifndef TROUPE_KVSTORE_RECOVERY_LOG_FILES_H_
#define TROUPE_KVSTORE_RECOVERY_LOG_FILES_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/directory/data_dir.h"
#include "kvstore/storage/log_store.h"

namespace troupe::recovery {

// Leaves all files as they are.
//   kDataLoss:           the log is missing or damaged.
//   kFailedPrecondition: it is that of another node.
absl::StatusOr<std::unique_ptr<LogStore>> OpenLogsToRead(const DataDir& directory);

// Makes an empty store after SetLogsAside.
absl::StatusOr<std::unique_ptr<LogStore>> OpenLogsToWrite(const DataDir& directory);

// Moves the files of log/, with a copy of log.mark, to `aside`. That lies within log/, which may be a volume of its
// own. May be repeated after a crash, and does nothing once it has succeeded.
absl::Status SetLogsAside(const DataDir& directory, const std::string& aside);

}  // namespace troupe::recovery

#endif  // TROUPE_KVSTORE_RECOVERY_LOG_FILES_H_
