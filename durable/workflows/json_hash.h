#ifndef TROUPE_DURABLE_WORKFLOWS_JSON_HASH_H_
#define TROUPE_DURABLE_WORKFLOWS_JSON_HASH_H_

#include <cstdint>
#include <string_view>

namespace troupe::durable {

// Equal for equal values, whatever their whitespace, their escapes and the order of their members, and for 2 and 2.0.
// The hash is stored, so it must never change.
uint64_t HashOfJsonValue(std::string_view json);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_JSON_HASH_H_
