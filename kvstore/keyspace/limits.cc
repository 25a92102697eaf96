#include "kvstore/keyspace/limits.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {

absl::Status CheckKey(std::string_view key) {
  if (key.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("the key is empty; a key has 1 to ", kMaxKeyBytes, " bytes"));
  }
  if (key.size() > kMaxKeyBytes) {
    return absl::InvalidArgumentError(absl::StrCat("the key ", KeyForPeople(key), " has ", key.size(),
                                                   " bytes; at most ", kMaxKeyBytes, " are allowed"));
  }
  return absl::OkStatus();
}

absl::Status CheckValue(std::string_view value) {
  if (value.size() <= kMaxValueBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the value has ", value.size(), " bytes; at most ", kMaxValueBytes,
                                                 " (", kMaxValueBytes >> 20, " MiB) are allowed"));
}

absl::Status CheckTtl(uint64_t ttl_ms) {
  if (ttl_ms <= kMaxTtlMs) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the TTL must be at most 100 years; for a key that never expires, leave ttl_ms out");
}

std::string KeyForPeople(std::string_view key) {
  constexpr size_t kShown = 64;
  std::string escaped = absl::CHexEscape(absl::string_view(key.data(), std::min(key.size(), kShown)));
  return absl::StrCat("\"", escaped, key.size() > kShown ? "\"..." : "\"");
}

}  // namespace troupe
