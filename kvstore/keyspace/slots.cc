#include "kvstore/keyspace/slots.h"

#include <xxhash.h>

namespace troupe {

std::string_view TagOf(std::string_view key) {
  size_t open = key.find('{');
  if (open == std::string_view::npos) return key;
  size_t close = key.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

uint16_t SlotOf(std::string_view key) {
  std::string_view tag = TagOf(key);
  return static_cast<uint16_t>(XXH3_64bits(tag.data(), tag.size()) >> 48);
}

std::optional<uint16_t> SlotOfPrefix(std::string_view prefix) {
  return TagOf(prefix).size() < prefix.size() ? std::optional(SlotOf(prefix)) : std::nullopt;
}

std::string TagWithin(SlotRange slots) {
  for (uint64_t number = 0;; ++number) {
    const std::string tag = std::to_string(number);
    if (const uint16_t slot = SlotOf(tag); slots.first <= slot && slot <= slots.last) return '{' + tag + '}';
  }
}

}  // namespace troupe
