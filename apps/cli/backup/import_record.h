// One line of an import file, such as {"key":"user:1","value":"Ada","ttl_ms":60000}. docs/reference/cli.md has the
// format.
#ifndef TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_
#define TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "apps/cli/shell/json_fields.h"

namespace troupe {

// The largest key and value fit even if each of their bytes takes six, as \u0000 does.
inline constexpr size_t kMaxImportLineBytes = 8 << 20;

struct ImportRecord {
  std::string key;
  std::string value;
  uint64_t ttl_ms = 0;  // 0 for no TTL
  std::vector<std::string> unknown_fields;
  bool leased = false;  // the key was listed with a lease
  // Only from etcd; 0 if missing or not a whole number.
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;  // only from a snapshot, which also has the lease's TTL
};

// Errors: INVALID_ARGUMENT for a malformed line, OUT_OF_RANGE for a key, value or TTL that the server would refuse.
// Messages name the key if it could be read, and are safe to print.
absl::StatusOr<ImportRecord> ParseImportRecord(std::string_view line);

// The array of keys in another store's export.
struct ImportArray {
  std::string_view name;  // as in StreamedJsonArray
  std::function<absl::StatusOr<ImportRecord>(const JsonField& entry)> parse;
  const char* remedy = "";  // follows an error that comes before the first key
};

// Calls `take` with each key, and stops with its first error. Returns the fields around the array.
absl::StatusOr<std::vector<JsonField>> ReadImportArray(std::istream& in, const ImportArray& array,
                                                       const std::function<absl::Status(ImportRecord)>& take);

// etcd and Consul always pad, which tells base64 from most decoded text.
bool DecodePaddedBase64(const JsonField& field, std::string& bytes);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_IMPORT_RECORD_H_
