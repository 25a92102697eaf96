#include "support/utf8.h"

#include <unistr.h>

#include <algorithm>
#include <cstdint>

namespace troupe {
namespace {

constexpr size_t kMaxCharacterBytes = 4;

const uint8_t* Units(std::string_view bytes) { return reinterpret_cast<const uint8_t*>(bytes.data()); }

}  // namespace

bool IsUtf8(std::string_view bytes) { return u8_check(Units(bytes), bytes.size()) == nullptr; }

std::string_view Utf8Prefix(std::string_view bytes, size_t max_bytes) {
  if (bytes.size() <= max_bytes) return bytes;
  for (size_t begin = max_bytes - std::min(max_bytes, kMaxCharacterBytes - 1); begin < max_bytes; ++begin) {
    const int size = u8_mblen(Units(bytes) + begin, bytes.size() - begin);
    if (size > static_cast<int>(max_bytes - begin)) return bytes.substr(0, begin);
  }
  return bytes.substr(0, max_bytes);
}

size_t Utf8Length(std::string_view bytes) { return u8_mbsnlen(Units(bytes), bytes.size()); }

}  // namespace troupe
