#include "support/encoding.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

using std::string_view_literals::operator""sv;

// The name that iconv has for the encoding of a text that starts like this; null unless it is UTF-16 or UTF-32.
const char* WideEncoding(std::string_view start) {
  if (start.starts_with("\xff\xfe\0\0"sv) || start.starts_with("\0\0\xfe\xff"sv)) return "UTF-32";
  if (start.starts_with("\xff\xfe") || start.starts_with("\xfe\xff")) return "UTF-16";
  // Without a byte order mark, the zero bytes around ASCII characters show the encoding.
  std::string pattern;
  for (const char byte : start.substr(0, 4)) pattern += byte == '\0' ? '0' : 'x';
  if (pattern == "x0x0") return "UTF-16LE";
  if (pattern == "0x0x") return "UTF-16BE";
  if (pattern == "x000") return "UTF-32LE";
  if (pattern == "000x") return "UTF-32BE";
  return nullptr;
}

}  // namespace

absl::Status CheckEncoding(std::string_view start) {
  if (start.starts_with("\x1f\x8b")) {
    return absl::InvalidArgumentError("the input is compressed with gzip; decompress it with: gunzip -c");
  }
  const char* const encoding = WideEncoding(start);
  if (encoding == nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the input is ", encoding, " and must be UTF-8; convert it with: iconv -f ", encoding, " -t UTF-8"));
}

absl::StatusOr<std::string> DecodeTextFile(std::string bytes) {
  if (absl::Status checked = CheckEncoding(bytes); !checked.ok()) return checked;
  if (bytes.starts_with(kByteOrderMark)) bytes.erase(0, kByteOrderMark.size());
  return bytes;
}

}  // namespace troupe
