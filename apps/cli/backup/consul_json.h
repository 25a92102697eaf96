// Reads the output of `consul kv export` in bounded memory. It is one JSON array of any size:
//
//   [{"key":"app/port","flags":0,"value":"BASE64"},...]
//
// Consul's HTTP API answers /v1/kv/?recurse in the same way, with capitalized names, more fields, and null for an empty
// value.
#ifndef TROUPE_APPS_CLI_BACKUP_CONSUL_JSON_H_
#define TROUPE_APPS_CLI_BACKUP_CONSUL_JSON_H_

#include <functional>
#include <istream>
#include <string_view>

#include "absl/status/status.h"
#include "apps/cli/backup/import_record.h"

namespace troupe {

// Like ReadEtcdJson. Flags other than 0 are reported as an unknown field, and a session as a lease.
absl::Status ReadConsulJson(std::istream& in, const std::function<absl::Status(ImportRecord)>& take);

// Whether a text begins like such output.
bool LooksLikeConsulJson(std::string_view start);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_CONSUL_JSON_H_
