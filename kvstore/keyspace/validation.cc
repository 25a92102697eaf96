#include "kvstore/keyspace/validation.h"

#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

std::optional<absl::Duration> ParseDurationWithDays(std::string_view text) {
  // Abseil's largest unit is the hour.
  std::string in_hours(text);
  if (const size_t days_end = in_hours.find('d'); days_end != std::string::npos) {
    uint32_t days = 0;
    if (!absl::SimpleAtoi(in_hours.substr(0, days_end), &days)) return std::nullopt;
    in_hours.replace(0, days_end + 1, absl::StrCat(uint64_t{24} * days, "h"));
  }
  absl::Duration duration;
  if (!absl::ParseDuration(in_hours, &duration)) return std::nullopt;
  if (duration < absl::ZeroDuration() || duration > absl::Milliseconds(kMaxTtlMs)) return std::nullopt;
  return duration;
}

absl::StatusOr<absl::Duration> ParseTtl(std::string_view text) {
  constexpr absl::Duration kResolution = absl::Milliseconds(1);
  const std::optional<absl::Duration> ttl = ParseDurationWithDays(text);
  if (ttl.has_value() && *ttl >= kResolution) return absl::Ceil(*ttl, kResolution);
  return absl::InvalidArgumentError(
      absl::StrCat(KeyForPeople(text), " is not a duration from 1ms to 100 years, such as 90s, 24h or 30d"));
}

absl::Status ValidateWrite(std::string_view key, std::string_view value, uint64_t ttl_ms, const Condition& condition) {
  absl::Status status = CheckKey(key);
  status.Update(CheckValue(value));
  status.Update(CheckTtl(ttl_ms));
  status.Update(CheckValue(condition.value));
  return status;
}

absl::Status ValidateDelete(std::string_view key, const Condition& condition) {
  if (condition.kind == Condition::Kind::kAbsent) {
    return absl::InvalidArgumentError("a delete cannot have the condition that its key does not exist");
  }
  return ValidateWrite(key, /*value=*/"", /*ttl_ms=*/0, condition);
}

}  // namespace troupe
