// The changes to users, roles and tokens, as pure functions. auth.proto describes them and their errors. After an
// error, `rows` may be partly changed and must be discarded.
#ifndef TROUPE_KVSTORE_AUTH_AUTH_CHANGES_H_
#define TROUPE_KVSTORE_AUTH_AUTH_CHANGES_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/auth/auth_rows.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe::auth {

// For all rows with the revision, so that a restore can write them atomically.
inline constexpr size_t kMaxRows = 1000;
inline constexpr size_t kMaxRowBytes = 1 << 20;
inline constexpr size_t kRevisionBytes = 16;
// For a role, and for all roles of a user together. They bound the time of an access check and the policy's memory.
inline constexpr size_t kMaxPrefixes = 256;
inline constexpr size_t kMaxPrefixBytes = 16 << 10;

absl::Status UpdateRole(AuthRows& rows, const v1::UpdateRoleRequest& request);
// kFailedPrecondition for a grant that a node of release 0.7 would ignore.
absl::Status CheckGrantsAtVersion(const v1::Permissions& granted, uint32_t cluster_version);
absl::Status DeleteRole(AuthRows& rows, const std::string& name);
absl::Status UpdateUser(AuthRows& rows, const v1::UpdateUserRequest& request);
absl::Status DeleteUser(AuthRows& rows, const std::string& name);
// `token` is from FormatToken.
absl::Status CreateToken(AuthRows& rows, const v1::CreateTokenRequest& request, const std::string& token,
                         absl::Time now);
absl::Status RevokeToken(AuthRows& rows, const std::string& id);
// Also revokes the token of a password. The next login then gets one with `new_id`.
absl::Status RevokeAnyToken(AuthRows& rows, const std::string& id, const std::string& new_id, uint32_t cluster_version);
// Removes up to 100, so that the write stays within the limits of a batch.
void PruneExpiredTokens(AuthRows& rows, absl::Time now);

// The new values by key; none removes the row.
using RowChanges = std::map<std::string, std::optional<std::string>>;
// kOutOfRange if the rows would grow beyond a limit.
absl::StatusOr<RowChanges> ChangesBetween(const AuthRows& before, const AuthRows& after);

}  // namespace troupe::auth

#endif  // TROUPE_KVSTORE_AUTH_AUTH_CHANGES_H_
