// Public headers include this one, so it must not bring the names of text.h into users' programs.
#ifndef TROUPE_SUPPORT_UTF8_H_
#define TROUPE_SUPPORT_UTF8_H_

#include <google/protobuf/stubs/common.h>

#include <string_view>

namespace troupe {

// A protobuf string must be UTF-8: a message with any other text can be written, but not read again. This is the
// parser's own check, for less than 2 GiB.
inline bool IsUtf8(std::string_view bytes) {
  return google::protobuf::internal::IsStructurallyValidUTF8(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace troupe

#endif  // TROUPE_SUPPORT_UTF8_H_
