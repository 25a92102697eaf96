// Public headers include this one, so it must not bring the names of text.h into users' programs.
#ifndef TROUPE_SUPPORT_UTF8_H_
#define TROUPE_SUPPORT_UTF8_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace troupe {

// A protobuf string must be UTF-8: a message with any other text can be written, but not read again. This accepts what
// Protobuf's parser accepts, so it rejects overlong forms, surrogates and code points above U+10FFFF.
inline bool IsUtf8(std::string_view bytes) {
  const auto* next = reinterpret_cast<const unsigned char*>(bytes.data());
  const unsigned char* const end = next + bytes.size();
  while (true) {
    // Most text is ASCII, which is checked 16 bytes at a time.
    for (uint64_t words[2]; end - next >= 16; next += 16) {
      std::memcpy(words, next, sizeof words);
      if (((words[0] | words[1]) & 0x8080808080808080) != 0) break;
    }
    while (next != end && *next < 0x80) ++next;
    if (next == end) return true;
    do {
      const unsigned char lead = *next;
      const std::ptrdiff_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
      if (lead < 0xc2 || lead > 0xf4 || end - next < size) return false;
      // Four lead bytes narrow the range of the second byte, as in table 3-7 of the Unicode Standard.
      const unsigned char lowest = lead == 0xe0 ? 0xa0 : lead == 0xf0 ? 0x90 : 0x80;
      const unsigned char highest = lead == 0xed ? 0x9f : lead == 0xf4 ? 0x8f : 0xbf;
      if (next[1] < lowest || next[1] > highest) return false;
      if (size > 2 && (next[2] & 0xc0) != 0x80) return false;
      if (size > 3 && (next[3] & 0xc0) != 0x80) return false;
      next += size;
    } while (next != end && *next >= 0x80);
  }
}

}  // namespace troupe

#endif  // TROUPE_SUPPORT_UTF8_H_
