// The text form of a lease ID. It is also part of stored keys, so it must not change.
#ifndef TROUPE_KVSTORE_KEYSPACE_LEASE_ID_H_
#define TROUPE_KVSTORE_KEYSPACE_LEASE_ID_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace troupe {

// 16 hexadecimal digits.
inline std::string FormatLeaseId(uint64_t lease) { return absl::StrCat(absl::Hex(lease, absl::kZeroPad16)); }

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_LEASE_ID_H_
