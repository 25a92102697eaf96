// The names of the keyspaces that etcd's API serves.
#ifndef TROUPE_KVSTORE_KEYSPACE_KEYSPACE_NAME_H_
#define TROUPE_KVSTORE_KEYSPACE_KEYSPACE_NAME_H_

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"

namespace troupe {

inline bool IsKeyspaceName(std::string_view name) {
  const auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-'; };
  return !name.empty() && name.size() <= 63 && std::ranges::all_of(name, allowed);
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_KEYSPACE_NAME_H_
