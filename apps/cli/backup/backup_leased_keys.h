// Backups, exports and imports skip the keys that are attached to a lease. Without it, they would never expire.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_LEASED_KEYS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_LEASED_KEYS_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {

// The end of a command's summary; empty if no key was skipped.
inline std::string SkippedLeasedKeys(uint64_t count) {
  return count == 0 ? "" : absl::StrCat("; skipped ", Counted(count, "key", "keys"), " with a lease");
}

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_LEASED_KEYS_H_
