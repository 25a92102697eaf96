// Users, roles and tokens as they are stored: the system rows {auth}user/NAME, {auth}role/NAME and {auth}token/ID.
// A role of etcd's API is named KEYSPACE/NAME, and the row {auth}etcd exists while etcd's AuthEnable is in force.
// Every change also gives the row {auth}revision a new random value, so that one read tells whether anything changed.
#ifndef TROUPE_KVSTORE_AUTH_AUTH_ROWS_H_
#define TROUPE_KVSTORE_AUTH_AUTH_ROWS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/auth/policy.h"
#include "kvstore/keyspace/record.h"
#include "troupe/internal/v1/auth_rows.pb.h"

namespace troupe {

inline constexpr char kAuthKeyPrefix[] = "{auth}";
inline constexpr char kAuthRevisionKey[] = "{auth}revision";
inline constexpr char kEtcdAuthEnabledKey[] = "{auth}etcd";
inline constexpr char kUserKeyPrefix[] = "{auth}user/";
inline constexpr char kRoleKeyPrefix[] = "{auth}role/";
inline constexpr char kTokenKeyPrefix[] = "{auth}token/";

inline constexpr char kAdminRole[] = "admin";
inline constexpr char kMonitorRole[] = "monitor";

// Whether a role may have this name.
bool IsAuthName(std::string_view name);
// A user may have any printable common name of a certificate.
bool IsUserName(std::string_view name);
// The name as an argument of a shell command.
std::string UserArgument(const std::string& name);
// The stored name of a role of etcd's API. Its own name follows the rules for users.
std::string EtcdRoleName(std::string_view keyspace, std::string_view name);
bool IsEtcdRoleName(std::string_view stored_name);
bool IsBuiltInRole(std::string_view name);
absl::Time ExpiryOf(const internal::v1::TokenRow& token);
StoredPassword StoredPasswordOf(const internal::v1::PasswordVerifier& row);

// Convert between a role's row and its permissions, whose lists are sorted.
auth::v1::Permissions PermissionsInRow(const internal::v1::RoleRow& role);
void StorePermissions(const auth::v1::Permissions& permissions, internal::v1::RoleRow& role);

// From this one on, the token of an etcd password can be revoked while the password stays (password_token.h).
inline constexpr uint32_t kPasswordTokenRevocationVersion = 16;

struct AuthRows {
  static AuthRows Decode(const std::vector<KeyRecord>& rows);
  // The values of all rows but the revision, by key.
  std::map<std::string, std::string> Encode() const;

  // Also finds the built-in roles. Null if there is no such role.
  const internal::v1::RoleRow* FindRole(const std::string& name) const;
  // The union of the user's roles. A role that does not exist grants nothing.
  Permissions PermissionsOf(const internal::v1::UserRow& user) const;
  // The permissions of all the user's etcd roles. They point into `roles`.
  std::vector<const auth::v1::EtcdPermission*> EtcdPermissionsOf(const internal::v1::UserRow& user) const;
  AuthPolicy ToPolicy(uint32_t cluster_version = kExactGrantsVersion) const;

  // The built-in user and roles are not stored.
  std::map<std::string, internal::v1::UserRow> users;
  std::map<std::string, internal::v1::RoleRow> roles;
  std::map<std::string, internal::v1::TokenRow> tokens;
  bool etcd_auth_enabled = false;
  // Values by key. They grant nothing, and stay until they are replaced or removed.
  std::map<std::string, std::string> unreadable;
  // None before the first change.
  std::optional<Record> revision;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_AUTH_ROWS_H_
