// The spellings of setting values. Flags, environment variables and the config file accept the same ones.
#ifndef TROUPE_SERVER_CONFIG_SETTING_VALUES_H_
#define TROUPE_SERVER_CONFIG_SETTING_VALUES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"

namespace troupe {

// Parses a size of at least 1 kB, such as 10GB, 10Gi or "1.5 gib", rounded down to whole bytes. As in Kubernetes, units
// with an "i" are powers of 1024 and the others powers of 1000. The unit is required: 64 could mean bytes or percent.
std::optional<uint64_t> ParseSize(std::string_view text);

// Parses a positive number of decimal digits, without sign or leading zero.
std::optional<uint32_t> ParseCount(std::string_view text);

// Parses a duration from 1s to 720h. "off" is infinite.
std::optional<absl::Duration> ParseReplaceAfter(std::string_view text);

// Parses a duration from 100ms to 10s.
std::optional<absl::Duration> ParseGossipPeriod(std::string_view text);

// Parses a duration from 200ms to 10m.
std::optional<absl::Duration> ParseSuspectTimeout(std::string_view text);

// Parses a number from 0 to 1.
std::optional<double> ParseRatio(std::string_view text);

// Removes the differences in whitespace, case and spelling that do not matter for this setting. Does not validate.
std::string NormalizeValue(std::string_view setting, std::string value);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_SETTING_VALUES_H_
