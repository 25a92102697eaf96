// The keys of a lock's queue. Server, access control and client share these functions.
#ifndef TROUPE_KVSTORE_KEYSPACE_LOCK_KEYS_H_
#define TROUPE_KVSTORE_KEYSPACE_LOCK_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"

namespace troupe {

inline constexpr size_t kMaxLockNameBytes = 1024;
inline constexpr size_t kMaxLockValueBytes = 1024;
// The holder and the waiters of one lock.
inline constexpr size_t kMaxLockQueue = 1000;

inline absl::Status CheckLockName(std::string_view name) {
  if (name.empty() || name.size() > kMaxLockNameBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a lock's name has 1 to ", kMaxLockNameBytes, " bytes, not ", name.size()));
  }
  if (name.find_first_of("{}") == std::string_view::npos) return absl::OkStatus();
  const size_t open = name.find('{');
  const size_t close = name.find('}', open);
  if (close != std::string_view::npos && close > open + 1) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a lock's name with braces needs a complete, non-empty {tag}, as in {jobs}/nightly; or leave the braces out");
}

// What all keys of the queue begin with: "{NAME}/lock/", or "NAME/lock/" if the name has a tag. The name must be valid.
inline std::string LockPrefix(std::string_view name) {
  const bool tagged = name.find('{') != std::string_view::npos;
  return (tagged ? std::string(name) : "{" + std::string(name) + "}") + "/lock/";
}

// The key of a lease's place in the queue.
inline std::string LockKey(std::string_view name, uint64_t lease) { return LockPrefix(name) + FormatLeaseId(lease); }

// Whether the key ends as those of LockKey do.
inline bool IsLockKey(std::string_view key) {
  constexpr size_t kLeaseDigits = 16;
  return key.size() > kLeaseDigits && key.substr(0, key.size() - kLeaseDigits).ends_with("/lock/");
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_LOCK_KEYS_H_
