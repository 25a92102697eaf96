#include "kvstore/etcd/users/user_changes.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <vector>

#include "kvstore/auth/auth_changes.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/users/password.h"

namespace troupe::etcd {
namespace {

using auth::v1::EtcdPermission;
using internal::v1::RoleRow;
using internal::v1::UserRow;

constexpr char kEtcdRootUser[] = "root";

UserRow* FindChangeableUser(AuthRows& rows, const std::string& keyspace, const std::string& name) {
  return FindManagedUser(rows, keyspace, name) == nullptr ? nullptr : &rows.users.at(name);
}

RoleRow* FindEtcdRole(AuthRows& rows, const std::string& keyspace, const std::string& name) {
  const auto found = rows.roles.find(EtcdRoleName(keyspace, name));
  return found == rows.roles.end() ? nullptr : &found->second;
}

bool HasEtcdRole(const UserRow& user, const std::string& role) {
  return std::find(user.etcd().roles().begin(), user.etcd().roles().end(), role) != user.etcd().roles().end();
}

// While authentication is enabled, the user root keeps its role, so that somebody can disable it again.
bool ProtectsRoot(const UserChangeContext& context, const AuthRows& rows) {
  return rows.etcd_auth_enabled && context.keyspace == kDefaultKeyspace;
}

bool UsersOfRoleFitRangeLimits(const AuthRows& rows, const std::string& keyspace, const std::string& role) {
  return std::ranges::all_of(rows.users, [&](const auto& entry) {
    const UserRow& user = entry.second;
    return user.keyspace() != keyspace || !HasEtcdRole(user, role) || FitsRangeLimits(rows, user);
  });
}

// Returns whether the role had a permission for exactly this range.
bool RemovePermission(RoleRow& role, const std::string& key, const std::string& range_end) {
  auto& permissions = *role.mutable_etcd_permissions();
  const auto found = std::find_if(permissions.begin(), permissions.end(), [&](const EtcdPermission& permission) {
    return permission.key() == key && permission.range_end() == range_end;
  });
  if (found == permissions.end()) return false;
  permissions.erase(found);
  return true;
}

struct AuthRowsSize {
  size_t rows = 0;
  size_t bytes = 0;
};

AuthRowsSize SizeOfRows(const AuthRows& rows) {
  AuthRowsSize size;
  for (const auto& [key, value] : rows.Encode()) {
    if (key == kEtcdAuthEnabledKey) continue;  // authentication can be enabled however many users there are
    ++size.rows;
    size.bytes += key.size() + value.size();
  }
  return size;
}

}  // namespace

absl::Status ApplyChange(const etcdserverpb::AuthEnableRequest&, const UserChangeContext& context, AuthRows& rows) {
  if (rows.etcd_auth_enabled) return absl::OkStatus();
  if (context.keyspace != kDefaultKeyspace) {
    // The setting holds for the whole port. Where that needs a login anyway, a tenant's installer may go on.
    return context.tls_required ? absl::OkStatus() : kPermissionDenied();
  }
  const UserRow* root = FindManagedUser(rows, context.keyspace, kEtcdRootUser);
  if (root == nullptr) return kRootUserMissing();
  if (!HasEtcdRole(*root, kEtcdRootRole)) return kRootRoleMissing();
  rows.etcd_auth_enabled = true;
  return absl::OkStatus();
}

absl::Status ApplyChange(const etcdserverpb::AuthDisableRequest&, const UserChangeContext& context, AuthRows& rows) {
  if (context.keyspace != kDefaultKeyspace) return kPermissionDenied();
  if (context.tls_required) {
    return absl::FailedPreconditionError(
        absl::StrCat(kErrorPrefix, "authentication cannot be disabled while the nodes require TLS"));
  }
  rows.etcd_auth_enabled = false;
  return absl::OkStatus();
}

absl::Status ApplyChange(const etcdserverpb::AuthUserAddRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  const std::string& name = request.name();
  if (name.empty()) return kUserNameEmpty();
  // An unreadable row may be any keyspace's user.
  if (name == kAdminUser || rows.users.contains(name) || rows.unreadable.contains(kUserKeyPrefix + name)) {
    return kUserExists();
  }
  auth::v1::UpdateUserRequest creation;
  creation.set_name(name);
  creation.set_create(true);
  creation.mutable_grant_keyspace()->set_name(context.keyspace);
  if (!auth::UpdateUser(rows, creation).ok()) return kInvalidAuthManagement();
  internal::v1::EtcdAccountRow& account = *rows.users.at(name).mutable_etcd();
  account.set_limited(true);
  account.set_no_password(request.options().no_password());
  if (context.password.has_value() && !account.no_password()) *account.mutable_password() = *context.password;
  return absl::OkStatus();
}

absl::Status ApplyChange(const etcdserverpb::AuthUserDeleteRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  if (ProtectsRoot(context, rows) && request.name() == kEtcdRootUser) return kInvalidAuthManagement();
  if (FindManagedUser(rows, context.keyspace, request.name()) == nullptr) return kUserNotFound();
  return auth::DeleteUser(rows, request.name());
}

absl::Status ApplyChange(const etcdserverpb::AuthUserChangePasswordRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  UserRow* user = FindChangeableUser(rows, context.keyspace, request.name());
  if (user == nullptr) return kUserNotFound();
  internal::v1::EtcdAccountRow& account = *user->mutable_etcd();
  // Installers set the same password on each run. A new token would end the streams of the user's running clients.
  if (account.has_password() && IsHashOf(StoredPasswordOf(account.password()), context.bcrypt_hash)) {
    return absl::OkStatus();
  }
  account.clear_password();
  // As in etcd, the request succeeds without effect for a user that can have no password.
  if (context.password.has_value() && !account.no_password()) *account.mutable_password() = *context.password;
  return absl::OkStatus();
}

absl::Status ApplyChange(const etcdserverpb::AuthUserGrantRoleRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  UserRow* user = FindChangeableUser(rows, context.keyspace, request.user());
  if (user == nullptr) return kUserNotFound();
  const std::string& role = request.role();
  if (role != kEtcdRootRole && FindEtcdRole(rows, context.keyspace, role) == nullptr) return kRoleNotFound();
  if (HasEtcdRole(*user, role)) return absl::OkStatus();
  auto& roles = *user->mutable_etcd()->mutable_roles();
  *roles.Add() = role;
  std::sort(roles.begin(), roles.end());
  return FitsRangeLimits(rows, *user) ? absl::OkStatus() : kRequestTooLarge();
}

absl::Status ApplyChange(const etcdserverpb::AuthUserRevokeRoleRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  if (ProtectsRoot(context, rows) && request.name() == kEtcdRootUser && request.role() == kEtcdRootRole) {
    return kInvalidAuthManagement();
  }
  UserRow* user = FindChangeableUser(rows, context.keyspace, request.name());
  if (user == nullptr) return kUserNotFound();
  if (!HasEtcdRole(*user, request.role())) return kRoleNotGranted();
  auto& roles = *user->mutable_etcd()->mutable_roles();
  roles.erase(std::remove(roles.begin(), roles.end(), request.role()), roles.end());
  return absl::OkStatus();
}

absl::Status ApplyChange(const etcdserverpb::AuthRoleAddRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  if (request.name().empty()) return kRoleNameEmpty();
  if (!IsUserName(request.name())) return kInvalidAuthManagement();
  const bool is_new = rows.roles.try_emplace(EtcdRoleName(context.keyspace, request.name())).second;
  return is_new ? absl::OkStatus() : kRoleExists();
}

absl::Status ApplyChange(const etcdserverpb::AuthRoleDeleteRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  if (ProtectsRoot(context, rows) && request.role() == kEtcdRootRole) return kInvalidAuthManagement();
  if (FindEtcdRole(rows, context.keyspace, request.role()) == nullptr) return kRoleNotFound();
  return auth::DeleteRole(rows, EtcdRoleName(context.keyspace, request.role()));
}

absl::Status ApplyChange(const etcdserverpb::AuthRoleGrantPermissionRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  if (!request.has_perm()) return kPermissionNotGiven();
  const etcdserverpb::Permission& granted = request.perm();
  if (!IsValidRange(granted.key(), granted.range_end()) ||
      !etcdserverpb::Permission::Type_IsValid(granted.permtype())) {
    return kInvalidAuthManagement();
  }
  RoleRow* role = FindEtcdRole(rows, context.keyspace, request.name());
  if (role == nullptr) return kRoleNotFound();
  RemovePermission(*role, granted.key(), granted.range_end());
  auto& permissions = *role->mutable_etcd_permissions();
  EtcdPermission& added = *permissions.Add();
  added.set_key(granted.key());
  added.set_range_end(granted.range_end());
  added.set_read(granted.permtype() != etcdserverpb::Permission::WRITE);
  added.set_write(granted.permtype() != etcdserverpb::Permission::READ);
  std::sort(permissions.pointer_begin(), permissions.pointer_end(),
            [](const EtcdPermission* a, const EtcdPermission* b) {
              return std::tie(a->key(), a->range_end()) < std::tie(b->key(), b->range_end());
            });
  const bool fits = RoleFitsRangeLimits(rows, context.keyspace, request.name()) &&
                    UsersOfRoleFitRangeLimits(rows, context.keyspace, request.name());
  return fits ? absl::OkStatus() : kRequestTooLarge();
}

absl::Status ApplyChange(const etcdserverpb::AuthRoleRevokePermissionRequest& request, const UserChangeContext& context,
                         AuthRows& rows) {
  RoleRow* role = FindEtcdRole(rows, context.keyspace, request.role());
  if (role == nullptr) return kRoleNotFound();
  return RemovePermission(*role, request.key(), request.range_end()) ? absl::OkStatus() : kPermissionNotGranted();
}

absl::Status CheckCallerIsRoot(const std::string& user, const std::string& token_id, const std::string& keyspace,
                               const AuthRows& rows) {
  if (user.empty()) return rows.etcd_auth_enabled ? kUserNameEmpty() : absl::OkStatus();
  const std::shared_ptr<const AuthUser> caller = rows.ToPolicy().FindUser(user);
  const bool is_password_token =
      caller != nullptr && caller->etcd.password.has_value() && caller->etcd.password->token_id == token_id;
  if (!token_id.empty() && !is_password_token && !rows.tokens.contains(token_id)) return kInvalidAuthToken();
  const bool is_root = caller != nullptr && caller->IsKeyspaceRoot() && !caller->keyspace_read_only &&
                       KeyspaceOfUser(*caller) == keyspace;
  return is_root ? absl::OkStatus() : kPermissionDenied();
}

bool IsValidRange(const std::string& key, const std::string& range_end) {
  return !key.empty() && (range_end.empty() || range_end == std::string(1, '\0') || key < range_end);
}

bool FitsRangeLimits(const AuthRows& rows, const UserRow& user) {
  const std::vector<const EtcdPermission*> permissions = rows.EtcdPermissionsOf(user);
  size_t bytes = 0;
  for (const EtcdPermission* each : permissions) bytes += each->key().size() + each->range_end().size();
  return permissions.size() <= auth::kMaxPrefixes && bytes <= auth::kMaxPrefixBytes;
}

bool RoleFitsRangeLimits(const AuthRows& rows, const std::string& keyspace, const std::string& role) {
  UserRow only_this_role;
  only_this_role.set_keyspace(keyspace);
  only_this_role.mutable_etcd()->add_roles(role);
  return FitsRangeLimits(rows, only_this_role);
}

absl::Status CheckEtcdShare(const AuthRows& before, const AuthRows& after) {
  const AuthRowsSize old_size = SizeOfRows(before), new_size = SizeOfRows(after);
  // A change that adds nothing always passes, so that rows beyond the share can be removed.
  const size_t max_rows = std::max(auth::kMaxRows * kEtcdShareOfAuthRowsPercent / 100, old_size.rows);
  const size_t max_bytes = std::max(auth::kMaxRowBytes * kEtcdShareOfAuthRowsPercent / 100, old_size.bytes);
  return new_size.rows <= max_rows && new_size.bytes <= max_bytes ? absl::OkStatus() : kNoSpace();
}

const UserRow* FindManagedUser(const AuthRows& rows, const std::string& keyspace, const std::string& name) {
  const auto found = rows.users.find(name);
  if (found == rows.users.end()) return nullptr;
  const UserRow& user = found->second;
  return user.keyspace() == keyspace && user.roles().empty() ? &user : nullptr;
}

absl::StatusOr<etcdserverpb::AuthUserGetResponse> ReadUsers(const etcdserverpb::AuthUserGetRequest& request,
                                                            const AuthUser& caller, const AuthRows& rows) {
  const std::string& name = request.name();
  const bool is_own = name == caller.name && rows.users.contains(name);
  if (!is_own && !caller.IsKeyspaceRoot()) return kPermissionDenied();
  const UserRow* user = is_own ? &rows.users.at(name) : FindManagedUser(rows, KeyspaceOfUser(caller), name);
  if (user == nullptr) return kUserNotFound();
  etcdserverpb::AuthUserGetResponse response;
  *response.mutable_roles() = user->etcd().roles();
  return response;
}

absl::StatusOr<etcdserverpb::AuthUserListResponse> ReadUsers(const etcdserverpb::AuthUserListRequest&,
                                                             const AuthUser& caller, const AuthRows& rows) {
  etcdserverpb::AuthUserListResponse response;
  for (const auto& [name, user] : rows.users) {
    if (FindManagedUser(rows, KeyspaceOfUser(caller), name) != nullptr) response.add_users(name);
  }
  return response;
}

absl::StatusOr<etcdserverpb::AuthRoleGetResponse> ReadUsers(const etcdserverpb::AuthRoleGetRequest& request,
                                                            const AuthUser& caller, const AuthRows& rows) {
  if (!caller.IsKeyspaceRoot() && !caller.etcd.HasRole(request.role())) return kPermissionDenied();
  const auto role = rows.roles.find(EtcdRoleName(KeyspaceOfUser(caller), request.role()));
  if (role == rows.roles.end()) return kRoleNotFound();
  etcdserverpb::AuthRoleGetResponse response;
  if (request.role() == kEtcdRootRole) {
    // This role allows all keys, whatever ranges it was given.
    etcdserverpb::Permission& all_keys = *response.add_perm();
    all_keys.set_permtype(etcdserverpb::Permission::READWRITE);
    all_keys.set_range_end(std::string(1, '\0'));
    return response;
  }
  for (const EtcdPermission& permission : role->second.etcd_permissions())
    *response.add_perm() = ToEtcdPermission(permission);
  return response;
}

absl::StatusOr<etcdserverpb::AuthRoleListResponse> ReadUsers(const etcdserverpb::AuthRoleListRequest&,
                                                             const AuthUser& caller, const AuthRows& rows) {
  const std::string prefix = EtcdRoleName(KeyspaceOfUser(caller), "");
  etcdserverpb::AuthRoleListResponse response;
  for (const auto& [name, role] : rows.roles) {
    if (name.starts_with(prefix)) response.add_roles(name.substr(prefix.size()));
  }
  return response;
}

etcdserverpb::Permission ToEtcdPermission(const EtcdPermission& permission) {
  etcdserverpb::Permission out;
  out.set_key(permission.key());
  out.set_range_end(permission.range_end());
  if (permission.write()) {
    out.set_permtype(permission.read() ? etcdserverpb::Permission::READWRITE : etcdserverpb::Permission::WRITE);
  }
  return out;
}

std::string KeyspaceOfUser(const AuthUser& user) { return user.keyspace.empty() ? kDefaultKeyspace : user.keyspace; }

}  // namespace troupe::etcd
