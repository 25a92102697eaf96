// Sizes as people write them.
#ifndef TROUPE_SUPPORT_BYTE_SIZE_H_
#define TROUPE_SUPPORT_BYTE_SIZE_H_

#include <cstdint>
#include <optional>
#include <string_view>

namespace troupe {

// Parses a number with a unit, such as 512B, 64MiB or 1.5G, in any case. Units with an "i" are powers of 1024, and the
// others powers of 1000.
std::optional<uint64_t> ParseByteSize(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_BYTE_SIZE_H_
