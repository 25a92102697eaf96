// The methods of etcd's Auth service, as pure functions on the cluster's users and roles. The main header of this
// module.
//
// etcd's users are Troupe's users, so revocation, the audit log and backups need no second mechanism. Their names are
// unique in the cluster, because the name selects the keyspace. Roles belong to one keyspace. A keyspace's root sees
// and changes only the users of that keyspace which have no native role, so it cannot take over another account.
//
// The errors are etcd's. After an error, `rows` may be partly changed and must be discarded.
//
// Read next: password.h, user_import.h, and server/etcd/auth_methods.cc, which calls these functions.
#ifndef TROUPE_KVSTORE_ETCD_USERS_USER_CHANGES_H_
#define TROUPE_KVSTORE_ETCD_USERS_USER_CHANGES_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/auth/auth_rows.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {

// etcd's API may fill only this share of the cluster's limits, so that an administrator can always add a token.
inline constexpr size_t kEtcdShareOfAuthRowsPercent = 90;

// What a change needs besides its request.
struct UserChangeContext {
  std::string keyspace;       // the caller is a root of it
  bool tls_required = false;  // whether the node requires TLS, and therefore a login
  // For UserAdd and UserChangePassword, which never look at the password in their requests.
  std::optional<internal::v1::PasswordVerifier> password = std::nullopt;
  std::string bcrypt_hash = {};  // from which `password` was made
};

absl::Status ApplyChange(const etcdserverpb::AuthEnableRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthDisableRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthUserAddRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthUserDeleteRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthUserChangePasswordRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthUserGrantRoleRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthUserRevokeRoleRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthRoleAddRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthRoleDeleteRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthRoleGrantPermissionRequest& request, const UserChangeContext& context,
                         AuthRows& rows);
absl::Status ApplyChange(const etcdserverpb::AuthRoleRevokePermissionRequest& request, const UserChangeContext& context,
                         AuthRows& rows);

// The caller was admitted under its node's cached policy, which may be outdated. This checks it against the rows that
// it is about to change. `token_id` is empty unless it has sent a token, and `user` is empty for an anonymous caller.
absl::Status CheckCallerIsRoot(const std::string& user, const std::string& token_id, const std::string& keyspace,
                               const AuthRows& rows);

// Whether a role may have this range.
bool IsValidRange(const std::string& key, const std::string& range_end);
// The limits on a user's prefixes apply to its ranges too, and for the same reasons. A role must fit them by itself.
bool FitsRangeLimits(const AuthRows& rows, const internal::v1::UserRow& user);
bool RoleFitsRangeLimits(const AuthRows& rows, const std::string& keyspace, const std::string& role);

// kNoSpace if the rows have grown beyond etcd's share of their limits.
absl::Status CheckEtcdShare(const AuthRows& before, const AuthRows& after);

// The user, if a root of the keyspace may see and change it. Otherwise null.
const internal::v1::UserRow* FindManagedUser(const AuthRows& rows, const std::string& keyspace,
                                             const std::string& name);

// These give responses without headers. Any user may read its own entry and its own roles.
absl::StatusOr<etcdserverpb::AuthUserGetResponse> ReadUsers(const etcdserverpb::AuthUserGetRequest& request,
                                                            const AuthUser& caller, const AuthRows& rows);
absl::StatusOr<etcdserverpb::AuthUserListResponse> ReadUsers(const etcdserverpb::AuthUserListRequest& request,
                                                             const AuthUser& caller, const AuthRows& rows);
absl::StatusOr<etcdserverpb::AuthRoleGetResponse> ReadUsers(const etcdserverpb::AuthRoleGetRequest& request,
                                                            const AuthUser& caller, const AuthRows& rows);
absl::StatusOr<etcdserverpb::AuthRoleListResponse> ReadUsers(const etcdserverpb::AuthRoleListRequest& request,
                                                             const AuthUser& caller, const AuthRows& rows);

// The permission must allow reads, writes or both.
etcdserverpb::Permission ToEtcdPermission(const auth::v1::EtcdPermission& permission);

// An administrator without a keyspace, and an anonymous caller, get the default one.
std::string KeyspaceOfUser(const AuthUser& user);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_USERS_USER_CHANGES_H_
