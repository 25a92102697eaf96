// Public headers include this one, so it must not bring the names of text.h or of libunistring into users' programs.
#ifndef TROUPE_SUPPORT_UTF8_H_
#define TROUPE_SUPPORT_UTF8_H_

#include <cstddef>
#include <string_view>

namespace troupe {

// A protobuf string must be UTF-8: a message with any other text can be written, but not read again. This accepts what
// Protobuf's parser accepts, so it rejects overlong forms, surrogates and code points above U+10FFFF.
bool IsUtf8(std::string_view bytes);

// The longest prefix of at most `max_bytes` that does not end in the middle of a valid character.
std::string_view Utf8Prefix(std::string_view bytes, size_t max_bytes);

// The number of code points. An invalid sequence counts as one.
size_t Utf8Length(std::string_view bytes);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_UTF8_H_
