#include "kvstore/auth/auth_rows.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "kvstore/auth/prefix_kinds.h"
#include "kvstore/auth/token.h"
#include "kvstore/keyspace/keyspace_name.h"
#include "support/text.h"

namespace troupe {
namespace {

bool IsValidRow(const std::string& name, const internal::v1::UserRow& user) {
  if (!user.keyspace().empty() && !IsKeyspaceName(user.keyspace())) return false;
  if (user.keyspace().empty() && (user.etcd().has_password() || !user.etcd().roles().empty())) return false;
  return IsUserName(name) && name != kAdminUser && std::ranges::all_of(user.roles(), IsAuthName);
}

bool IsValidRow(const std::string& name, const internal::v1::RoleRow&) {
  return (IsAuthName(name) && !IsBuiltInRole(name)) || IsEtcdRoleName(name);
}

bool IsValidRow(const std::string& id, const internal::v1::TokenRow& token) {
  return IsTokenId(id) && IsUserName(token.user()) && token.sha256().size() == kTokenHashBytes;
}

// Returns false if the row has another prefix, or is invalid.
template <typename Row>
bool DecodeRow(const KeyRecord& stored, std::string_view prefix, std::map<std::string, Row>& rows) {
  if (!stored.key.starts_with(prefix)) return false;
  const std::string name = stored.key.substr(prefix.size());
  Row row;
  if (!row.ParseFromString(stored.record.value) || !IsValidRow(name, row)) return false;
  rows[name] = std::move(row);
  return true;
}

const internal::v1::RoleRow* NewBuiltInRole(bool admin) {
  auto* const role = new internal::v1::RoleRow;
  role->set_admin(admin);
  role->set_monitor(!admin);
  return role;
}

void SortAndDeduplicate(std::vector<std::string>& grants) {
  std::ranges::sort(grants);
  grants.erase(std::unique(grants.begin(), grants.end()), grants.end());
  grants.shrink_to_fit();
}

KeyBounds BoundsOfPermission(const auth::v1::EtcdPermission& permission) {
  if (permission.range_end().empty()) return {permission.key(), permission.key() + '\0'};
  const bool is_unbounded = permission.range_end() == std::string_view("\0", 1);
  return {permission.key(), is_unbounded ? "" : permission.range_end()};
}

EtcdRights EtcdRightsOf(const AuthRows& rows, const internal::v1::UserRow& user) {
  std::vector<KeyBounds> readable, writable;
  for (const auth::v1::EtcdPermission* permission : rows.EtcdPermissionsOf(user)) {
    if (permission->read()) readable.push_back(BoundsOfPermission(*permission));
    if (permission->write()) writable.push_back(BoundsOfPermission(*permission));
  }
  const internal::v1::EtcdAccountRow& account = user.etcd();
  EtcdRights rights{.roles = {account.roles().begin(), account.roles().end()},
                    .limited = account.limited(),
                    .readable = KeyRangeSet(std::move(readable)),
                    .writable = KeyRangeSet(std::move(writable)),
                    .no_password = account.no_password()};
  if (account.has_password()) rights.password = StoredPasswordOf(account.password());
  return rights;
}

}  // namespace

StoredPassword StoredPasswordOf(const internal::v1::PasswordVerifier& row) {
  return {row.bcrypt_setting(), row.token_key(), row.token_id(), row.token_sha256(), row.first_token_id()};
}

bool IsAuthName(std::string_view name) {
  constexpr size_t kMaxNameBytes = 64;
  const auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-' || c == '@'; };
  return !name.empty() && name.size() <= kMaxNameBytes && absl::ascii_isalnum(name[0]) &&
         std::ranges::all_of(name, allowed);
}

bool IsUserName(std::string_view name) {
  constexpr size_t kMaxCharacters = 64;  // as in RFC 5280
  return !name.empty() && Utf8Length(name) <= kMaxCharacters && Harmless(name) == name && !name.starts_with('-') &&
         !name.starts_with(' ') && !name.ends_with(' ');
}

std::string UserArgument(const std::string& name) {
  return IsAuthName(name) ? name : "'" + absl::StrReplaceAll(name, {{"'", "'\\''"}}) + "'";
}

std::string EtcdRoleName(std::string_view keyspace, std::string_view name) {
  return std::string(keyspace).append("/").append(name);
}

bool IsEtcdRoleName(std::string_view stored_name) {
  const size_t slash = stored_name.find('/');
  return slash != std::string_view::npos && IsKeyspaceName(stored_name.substr(0, slash)) &&
         IsUserName(stored_name.substr(slash + 1));
}

bool IsBuiltInRole(std::string_view name) { return name == kAdminRole || name == kMonitorRole; }

absl::Time ExpiryOf(const internal::v1::TokenRow& token) {
  return token.expire_unix_ms() == 0 ? absl::InfiniteFuture() : absl::FromUnixMillis(token.expire_unix_ms());
}

auth::v1::Permissions PermissionsInRow(const internal::v1::RoleRow& role) {
  auth::v1::Permissions permissions = role.other_grants();
  for (const auth::PrefixKind& kind : auth::kPrefixKinds) {
    if (kind.in_row == nullptr) continue;
    auth::PrefixKind::List& grants = *(permissions.*kind.mutable_in_message)();
    for (const std::string& prefix : (role.*kind.in_row)()) grants.Add(GrantOfPrefix(prefix));
    std::sort(grants.begin(), grants.end());
  }
  permissions.set_monitor(role.monitor());
  permissions.set_admin(role.admin());
  return permissions;
}

void StorePermissions(const auth::v1::Permissions& permissions, internal::v1::RoleRow& role) {
  role.clear_other_grants();
  for (const auth::PrefixKind& kind : auth::kPrefixKinds) {
    if (kind.in_row != nullptr) (role.*kind.mutable_in_row)()->Clear();
    for (const std::string& grant : (permissions.*kind.in_message)()) {
      if (kind.in_row == nullptr || IsGrantOfName(grant)) {
        *(role.mutable_other_grants()->*kind.mutable_in_message)()->Add() = grant;
      } else {
        *(role.*kind.mutable_in_row)()->Add() = PrefixOfGrant(grant);
      }
    }
  }
  role.set_monitor(permissions.monitor());
  role.set_admin(permissions.admin());
}

AuthRows AuthRows::Decode(const std::vector<KeyRecord>& rows) {
  AuthRows decoded;
  for (const KeyRecord& row : rows) {
    if (row.key == kAuthRevisionKey) {
      decoded.revision = row.record;
    } else if (row.key == kEtcdAuthEnabledKey) {
      decoded.etcd_auth_enabled = true;  // whatever the value, so that a damaged row cannot open the port
    } else if (!DecodeRow(row, kUserKeyPrefix, decoded.users) && !DecodeRow(row, kRoleKeyPrefix, decoded.roles) &&
               !DecodeRow(row, kTokenKeyPrefix, decoded.tokens)) {
      decoded.unreadable[row.key] = row.record.value;
    }
  }
  return decoded;
}

std::map<std::string, std::string> AuthRows::Encode() const {
  std::map<std::string, std::string> values = unreadable;
  for (const auto& [name, user] : users) values[kUserKeyPrefix + name] = user.SerializeAsString();
  for (const auto& [name, role] : roles) values[kRoleKeyPrefix + name] = role.SerializeAsString();
  for (const auto& [id, token] : tokens) values[kTokenKeyPrefix + id] = token.SerializeAsString();
  if (etcd_auth_enabled) values[kEtcdAuthEnabledKey] = "enabled";
  return values;
}

const internal::v1::RoleRow* AuthRows::FindRole(const std::string& name) const {
  static const internal::v1::RoleRow* const admin = NewBuiltInRole(/*admin=*/true);
  static const internal::v1::RoleRow* const monitor = NewBuiltInRole(/*admin=*/false);
  if (name == kAdminRole) return admin;
  if (name == kMonitorRole) return monitor;
  const auto found = roles.find(name);
  return found == roles.end() ? nullptr : &found->second;
}

Permissions AuthRows::PermissionsOf(const internal::v1::UserRow& user) const {
  Permissions all;
  for (const std::string& name : user.roles()) {
    const internal::v1::RoleRow* const role = FindRole(name);
    if (role == nullptr) continue;
    const auth::v1::Permissions permissions = PermissionsInRow(*role);
    for (const auth::PrefixKind& kind : auth::kPrefixKinds) {
      std::ranges::copy((permissions.*kind.in_message)(), std::back_inserter(all.*kind.in_policy));
    }
    all.monitor |= role->monitor();
    all.admin |= role->admin();
  }
  for (const auth::PrefixKind& kind : auth::kPrefixKinds) {
    SortAndDeduplicate(all.*kind.in_policy);
  }
  return all;
}

std::vector<const auth::v1::EtcdPermission*> AuthRows::EtcdPermissionsOf(const internal::v1::UserRow& user) const {
  std::vector<const auth::v1::EtcdPermission*> all;
  for (const std::string& name : user.etcd().roles()) {
    const auto role = roles.find(EtcdRoleName(user.keyspace(), name));
    if (role == roles.end()) continue;
    for (const auth::v1::EtcdPermission& permission : role->second.etcd_permissions()) all.push_back(&permission);
  }
  return all;
}

AuthPolicy AuthRows::ToPolicy(uint32_t cluster_version) const {
  std::vector<AuthUser> all_users;
  all_users.reserve(users.size());
  for (const auto& [name, user] : users) {
    Permissions permissions = PermissionsOf(user);
    // Nodes of release 0.7 may still serve, and they show an actor's data to all who may call it.
    if (cluster_version < kExactGrantsVersion) {
      std::ranges::copy(permissions.call, std::back_inserter(permissions.inspect));
      SortAndDeduplicate(permissions.inspect);
    }
    all_users.push_back({.name = name,
                         .permissions = std::move(permissions),
                         .keyspace = user.keyspace(),
                         .keyspace_read_only = user.keyspace_read_only(),
                         .has_native_roles = !user.roles().empty(),
                         .etcd = EtcdRightsOf(*this, user)});
  }
  std::vector<HashedToken> all_tokens;
  all_tokens.reserve(tokens.size());
  for (const auto& [id, token] : tokens) {
    const absl::Duration lifetime = ExpiryOf(token) - absl::FromUnixMillis(token.create_unix_ms());
    all_tokens.push_back({id, token.sha256(), token.user(), ExpiryOf(token), lifetime});
  }
  return AuthPolicy(std::move(all_users), all_tokens, etcd_auth_enabled);
}

}  // namespace troupe
