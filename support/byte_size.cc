#include "support/byte_size.h"

#include <cstddef>
#include <limits>
#include <string>
#include <utility>

#include "absl/numeric/int128.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace troupe {
namespace {

constexpr size_t kMaxDecimals = 18;

// `unit` is in lower case.
std::optional<uint64_t> BytesPerUnit(absl::string_view unit) {
  if (unit == "b") return 1;
  absl::ConsumeSuffix(&unit, "b");
  const uint64_t base = absl::ConsumeSuffix(&unit, "i") ? 1024 : 1000;
  uint64_t bytes = 1;
  for (const absl::string_view prefix : {"k", "m", "g", "t"}) {
    bytes *= base;
    if (unit == prefix) return bytes;
  }
  return std::nullopt;
}

}  // namespace

std::optional<uint64_t> ParseByteSize(std::string_view text) {
  const std::string size = absl::AsciiStrToLower({text.data(), text.size()});
  const std::string number = size.substr(0, size.find_first_not_of("0123456789."));
  const std::optional<uint64_t> unit = BytesPerUnit(absl::StripAsciiWhitespace(size.substr(number.size())));
  const std::pair<std::string, std::string> parts = absl::StrSplit(number, absl::MaxSplits('.', 1));
  const auto& [whole, decimals] = parts;
  uint64_t digits = 0;
  if (!unit || decimals.size() > kMaxDecimals || !absl::SimpleAtoi(whole + decimals, &digits)) return std::nullopt;
  absl::uint128 bytes = absl::uint128(digits) * *unit;
  for (size_t i = 0; i < decimals.size(); ++i) bytes /= 10;
  if (bytes > std::numeric_limits<uint64_t>::max()) return std::nullopt;
  return static_cast<uint64_t>(bytes);
}

}  // namespace troupe
