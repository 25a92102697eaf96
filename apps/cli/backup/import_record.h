// One line of an import file, such as {"key":"user:1","value":"Ada","ttl_ms":60000}. docs/reference/cli.md has the
// format.
#ifndef TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_
#define TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// The largest key and value fit even if each of their bytes takes six, as \u0000 does.
inline constexpr size_t kMaxImportLineBytes = 8 << 20;

struct ImportRecord {
  std::string key;
  std::string value;
  uint64_t ttl_ms = 0;  // 0 for no TTL
  std::vector<std::string> unknown_fields;
  bool leased = false;  // the key was listed with a lease
};

// Errors: INVALID_ARGUMENT for a malformed line, OUT_OF_RANGE for a key, value or TTL that the server would refuse.
// Messages name the key if it could be read, and are safe to print.
absl::StatusOr<ImportRecord> ParseImportRecord(std::string_view line);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_
