// Parses the node's TOML file into entries. node_config.h checks their keys and values.
#ifndef TROUPE_SERVER_CONFIG_CONFIG_FILE_H_
#define TROUPE_SERVER_CONFIG_CONFIG_FILE_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

struct ConfigEntry {
  std::string key;
  // The value as a flag would give it, or what is wrong with its type: "must be a string, not a table".
  absl::StatusOr<std::string> value;
  size_t line = 0;
  // PATH:LINE:COLUMN, safe to print.
  std::string key_location;
  std::string value_location;
};

// Returns the top-level entries in the order of the file. An error is kInvalidArgument and begins with its location.
absl::StatusOr<std::vector<ConfigEntry>> ParseConfigFile(std::string_view path, std::string_view text);

// Returns a TOML string that is safe to print. TOML cannot express bytes that are not UTF-8: they become \xHH, which
// the parser rejects.
std::string QuoteToml(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_CONFIG_FILE_H_
