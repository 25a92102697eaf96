// Finds settings that are valid, but probably not what the operator meant.
#ifndef TROUPE_SERVER_CONFIG_CONFIG_WARNINGS_H_
#define TROUPE_SERVER_CONFIG_CONFIG_WARNINGS_H_

#include <string>
#include <vector>

#include "server/config/node_config.h"

namespace troupe {

// Returns lines that are safe to print. `environment` is a null-terminated array of NAME=VALUE, like `environ`.
std::vector<std::string> ConfigWarnings(const ParsedConfig& parsed, const char* const* environment);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_CONFIG_WARNINGS_H_
