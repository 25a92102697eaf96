// The encoding of JSON files and scripts: UTF-8, with an optional byte order mark. Editors and shells on Windows add
// that mark, or save UTF-16.
#ifndef TROUPE_SUPPORT_ENCODING_H_
#define TROUPE_SUPPORT_ENCODING_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace troupe {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// Fails, with the remedy, for a text that starts like UTF-16, UTF-32 or gzip. For input that is streamed.
absl::Status CheckEncoding(std::string_view start);

// The text that a parser should get for a whole file: checked as above, and without a byte order mark.
absl::StatusOr<std::string> DecodeTextFile(std::string bytes);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_ENCODING_H_
