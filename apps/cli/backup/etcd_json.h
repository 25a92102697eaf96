// Reads the output of `etcdctl get --prefix -w json` in bounded memory. It is one JSON object of any size:
//
//   {"header":{...},"kvs":[{"key":"BASE64","mod_revision":7,"value":"BASE64","lease":42},...],"count":1}
//
// etcd leaves out what is empty or zero, including an empty value and an empty "kvs".
#ifndef TROUPE_APPS_CLI_BACKUP_ETCD_JSON_H_
#define TROUPE_APPS_CLI_BACKUP_ETCD_JSON_H_

#include <cstdint>
#include <functional>
#include <istream>
#include <string_view>

#include "absl/status/statusor.h"
#include "apps/cli/backup/import_record.h"

namespace troupe {

// Calls `take` with each key, which may be beyond Troupe's limits, and stops with its first error. Only the end of the
// input shows whether etcd has left out keys, so an error may follow the last one.
// Errors: INVALID_ARGUMENT for malformed or incomplete input, OUT_OF_RANGE for an entry above kMaxImportLineBytes.
// Returns the header's revision, or 0 if there is none.
absl::StatusOr<int64_t> ReadEtcdJson(std::istream& in, const std::function<absl::Status(ImportRecord)>& take);

// Whether a text begins like such output.
bool LooksLikeEtcdJson(std::string_view start);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_ETCD_JSON_H_
