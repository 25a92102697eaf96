// Catches path arguments that were not meant as paths. The file system would take s3://bucket/x for three directories.
#ifndef TROUPE_APPS_CLI_COMMANDS_LOCAL_PATH_H_
#define TROUPE_APPS_CLI_COMMANDS_LOCAL_PATH_H_

#include <string_view>

#include "absl/status/status.h"

namespace troupe {

// INVALID_ARGUMENT for a URL, HOST:/PATH, a ~ that no shell has expanded, and -. A leading ./ makes any of them a path.
absl::Status CheckLocalPath(
    std::string_view path,
    const char* url_remedy = "only local paths are supported; give a local path, and copy the files with another tool");

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_LOCAL_PATH_H_
