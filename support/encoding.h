// The encoding of config files, JSON files and scripts: UTF-8, with an optional byte order mark, which editors and
// shells on Windows add.
#ifndef TROUPE_SUPPORT_ENCODING_H_
#define TROUPE_SUPPORT_ENCODING_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// Fails, with the remedy, unless the text is UTF-8 and has no NUL. UTF-16 without a byte order mark can be valid UTF-8,
// but it has a NUL beside each ASCII character.
absl::Status CheckEncoding(std::string_view text);

// The text that a parser should get for a whole file: checked as above, and without a byte order mark.
absl::StatusOr<std::string> DecodeTextFile(std::string bytes);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_ENCODING_H_
