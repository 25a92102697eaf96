#include "support/encoding.h"

#include "support/utf8.h"

namespace troupe {

absl::Status CheckEncoding(std::string_view text) {
  if (text.find('\0') == std::string_view::npos && IsUtf8(text)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the input is not UTF-8 text, or has a NUL byte; if it is UTF-16, Latin-1 or compressed, convert it to plain "
      "UTF-8");
}

absl::StatusOr<std::string> DecodeTextFile(std::string bytes) {
  if (absl::Status checked = CheckEncoding(bytes); !checked.ok()) return checked;
  if (bytes.starts_with(kByteOrderMark)) bytes.erase(0, kByteOrderMark.size());
  return bytes;
}

}  // namespace troupe
