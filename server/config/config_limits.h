// The limits on a config file, which are checked before the TOML parser sees it.
#ifndef TROUPE_SERVER_CONFIG_CONFIG_LIMITS_H_
#define TROUPE_SERVER_CONFIG_CONFIG_LIMITS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr size_t kMaxConfigBytes = 1 << 20;
inline constexpr int kMaxConfigDepth = 16;
inline constexpr absl::Duration kConfigReadTimeout = absl::Seconds(5);

// Reads a file, pipe or device of at most kMaxConfigBytes. An error names the cause, but not the path.
absl::StatusOr<std::string> ReadConfigFile(const std::string& path, absl::Duration timeout);

// Returns the first line where a dotted key has more than kMaxConfigDepth parts, or arrays and inline tables nest
// deeper than that. The parser recurses on both, and would overflow the stack.
std::optional<size_t> FindTooDeepLine(std::string_view toml);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_CONFIG_LIMITS_H_
