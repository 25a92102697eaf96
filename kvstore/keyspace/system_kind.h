#ifndef TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_
#define TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_

#include <cstdint>

namespace troupe {

// Whose a system row is. The numbers are stored, so they never change.
enum class SystemKind : uint8_t {
  kNone = 0,  // a user's key
  kAuth = 1,  // users, roles and tokens
};

// For kinds that come from another process.
constexpr bool IsKnownKind(uint32_t kind) { return kind <= static_cast<uint32_t>(SystemKind::kAuth); }

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_
