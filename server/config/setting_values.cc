#include "server/config/setting_values.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "support/byte_size.h"

namespace troupe {
namespace {

constexpr uint64_t kMinSize = 1000;

std::optional<absl::Duration> ParseDurationIn(std::string_view text, absl::Duration min, absl::Duration max) {
  absl::Duration duration;
  if (!absl::ParseDuration(std::string(text), &duration) || duration < min || duration > max) return std::nullopt;
  return duration;
}

}  // namespace

std::optional<uint64_t> ParseSize(std::string_view text) {
  const std::optional<uint64_t> bytes = ParseByteSize(text);
  return bytes.value_or(0) < kMinSize ? std::nullopt : bytes;
}

std::optional<uint32_t> ParseCount(std::string_view text) {
  uint32_t count = 0;
  const bool digits = !text.starts_with('0') && text.find_first_not_of("0123456789") == std::string_view::npos;
  if (!digits || !absl::SimpleAtoi(std::string(text), &count)) return std::nullopt;
  return count;
}

std::optional<absl::Duration> ParseReplaceAfter(std::string_view text) {
  if (text == "off") return absl::InfiniteDuration();
  return ParseDurationIn(text, absl::Seconds(1), absl::Hours(720));
}

std::optional<absl::Duration> ParseGossipPeriod(std::string_view text) {
  return ParseDurationIn(text, absl::Milliseconds(100), absl::Seconds(10));
}

std::optional<absl::Duration> ParseSuspectTimeout(std::string_view text) {
  return ParseDurationIn(text, absl::Milliseconds(200), absl::Minutes(10));
}

std::optional<double> ParseRatio(std::string_view text) {
  double ratio = 0;
  if (absl::SimpleAtod(std::string(text), &ratio) && ratio >= 0 && ratio <= 1) return ratio;
  return std::nullopt;
}

std::string NormalizeValue(std::string_view setting, std::string value) {
  // Any byte may be part of a path. A blank value stays an error: an empty `join` would bootstrap a new cluster.
  if (setting == "data-dir" || absl::StripAsciiWhitespace(value).empty()) return value;
  absl::StripAsciiWhitespace(&value);
  std::string lower = absl::AsciiStrToLower(value);
  if (setting == "log-level") return lower == "warn" ? "warning" : lower;
  if ((setting.ends_with("-listen") || setting == "otlp-endpoint") && lower == "off") return "";
  if (setting == "otlp-endpoint") return lower.size() > 1 ? std::string(absl::StripSuffix(lower, "/")) : lower;
  if (setting == "websocket-origins" || setting == "peer-transport" || setting == "shards") return lower;
  if (setting == "disk-reserve" && lower == "auto") return lower;
  if (setting == "log-format" || setting == "tls-mode" || (setting == "http" && lower == "off")) return lower;
  if (setting == "storage" || setting == "pin-threads" || setting == "etcd-client-cert-auth")
    return lower == "true" ? "on" : lower == "false" ? "off" : lower;
  // 100Mb/s means bits, and stays an error.
  if (setting == "snapshot-rate" && !value.ends_with("b/s")) return std::string(absl::StripSuffix(value, "/s"));
  if (setting == "stop-timeout" || setting == "replace-after" || setting == "gossip-period" ||
      setting == "suspect-timeout") {
    // Only spaces beside a unit go: "1 5s" is not 15s.
    return absl::StrReplaceAll(absl::StrReplaceAll(lower, {{"min", "m"}, {"sec", "s"}}),
                               {{" m ", "m"}, {" m", "m"}, {"m ", "m"}, {" s", "s"}});
  }
  return value;
}

}  // namespace troupe
