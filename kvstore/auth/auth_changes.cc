#include "kvstore/auth/auth_changes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/auth/prefix_kinds.h"
#include "kvstore/auth/token.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/keyspace_name.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::auth {
namespace {

using internal::v1::TokenRow;
using internal::v1::UserRow;
using RepeatedStrings = google::protobuf::RepeatedPtrField<std::string>;

// These errors do not quote the name, which may be a token that was pasted in the wrong place.
absl::Status CheckRoleName(const std::string& name) {
  if (IsAuthName(name)) return absl::OkStatus();
  if (IsEtcdRoleName(name)) {
    return absl::InvalidArgumentError(
        "a role name has 1 to 64 letters, digits and the characters . _ - @; one with a slash is a role of etcd's API, "
        "so change or grant it with etcdctl");
  }
  return absl::InvalidArgumentError(
      "a role name has 1 to 64 letters, digits and the characters . _ - @, and starts with a letter or a digit");
}

absl::Status CheckUserName(const std::string& name) {
  if (IsUserName(name)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a user name has 1 to 64 printable characters, with no hyphen first and no space at either end");
}

absl::Status BuiltIn(const char* kind, const std::string& name) {
  return absl::InvalidArgumentError(absl::StrCat(kind, " ", name, " is built in, and cannot be changed"));
}

absl::Status CheckChangeableRole(const std::string& name) {
  return IsBuiltInRole(name) ? BuiltIn("role", name) : CheckRoleName(name);
}

absl::Status CheckChangeableUser(const std::string& name) {
  return name == kAdminUser ? BuiltIn("user", name) : CheckUserName(name);
}

absl::Status NoSuch(const char* kind, const std::string& name) {
  return absl::NotFoundError(absl::StrCat("there is no ", kind, " ", name, "; see `troupe auth ", kind, " list`"));
}

absl::Status CheckExistence(const char* kind, const std::string& name, bool exists, bool create) {
  if (exists != create) return absl::OkStatus();
  if (!exists) return NoSuch(kind, name);
  return absl::AlreadyExistsError(
      absl::StrCat(kind, " ", name, " already exists; change it with `troupe auth ", kind, " grant` or `revoke`"));
}

void AddAll(const RepeatedStrings& added, RepeatedStrings& set) {
  set.MergeFrom(added);
  std::sort(set.begin(), set.end());
  set.erase(std::unique(set.begin(), set.end()), set.end());
}

// Returns an item that `set` lacks, or null once all are removed.
const std::string* RemoveAll(const RepeatedStrings& removed, RepeatedStrings& set) {
  for (const std::string& item : removed) {
    if (std::find(set.begin(), set.end(), item) == set.end()) return &item;
  }
  for (const std::string& item : removed) set.erase(std::remove(set.begin(), set.end(), item), set.end());
  return nullptr;
}

absl::Status CheckPrefixLimits(const std::string& owner, const Permissions& permissions) {
  size_t count = 0, bytes = 0;
  for (const PrefixKind& kind : kPrefixKinds) {
    const std::vector<std::string>& prefixes = permissions.*kind.in_policy;
    count += prefixes.size();
    for (const std::string& prefix : prefixes) bytes += PrefixOfGrant(prefix).size();
  }
  if (count <= kMaxPrefixes && bytes <= kMaxPrefixBytes) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat(owner, " would have ", count, " prefixes with ", bytes,
                                            " bytes, but the limits are ", kMaxPrefixes, " and ", kMaxPrefixBytes,
                                            "; use fewer and shorter prefixes"));
}

bool HasRole(const UserRow& user, const std::string& role) {
  return std::find(user.roles().begin(), user.roles().end(), role) != user.roles().end();
}

absl::Status CheckRoleLimits(const AuthRows& rows, const std::string& role) {
  UserRow only_this_role;
  only_this_role.add_roles(role);
  absl::Status status = CheckPrefixLimits("role " + role, rows.PermissionsOf(only_this_role));
  for (const auto& [name, user] : rows.users) {
    if (status.ok() && HasRole(user, role)) status = CheckPrefixLimits("user " + name, rows.PermissionsOf(user));
  }
  return status;
}

absl::Status CheckGrants(const PrefixKind& kind, const RepeatedStrings& grants) {
  if (std::find(grants.begin(), grants.end(), "") == grants.end()) return absl::OkStatus();
  // It usually comes from a variable that is not set.
  return absl::InvalidArgumentError(
      absl::StrCat("the grant of ", kind.name, " is empty; for everything, write --", kind.name, "='*'"));
}

// Gives each grant one spelling, since "app/*" and "app/" cover the same.
RepeatedStrings Normalized(RepeatedStrings grants) {
  for (std::string& grant : grants) {
    if (!IsGrantOfName(grant)) grant = GrantOfPrefix(PrefixOfGrant(grant));
  }
  return grants;
}

absl::Status RevokePermissions(const std::string& name, const v1::Permissions& revoked, v1::Permissions& role) {
  const auto lacks = [&](const std::string& permission) {
    return absl::NotFoundError(
        absl::StrCat("role ", name, " does not have the permission ", permission, "; see `troupe auth role list`"));
  };
  for (const PrefixKind& kind : kPrefixKinds) {
    const RepeatedStrings removed = Normalized((revoked.*kind.in_message)());
    RepeatedStrings& held = *(role.*kind.mutable_in_message)();
    const std::string* missing = RemoveAll(removed, held);
    if (missing == nullptr) continue;
    const bool has_prefix = std::find(held.begin(), held.end(), *missing + "*") != held.end();
    return lacks(absl::StrCat(kind.name, " ", KeyForPeople(*missing), has_prefix ? ", but has it with a final *" : ""));
  }
  if (revoked.monitor() && !role.monitor()) return lacks("monitor");
  if (revoked.admin() && !role.admin()) return lacks("admin");
  if (revoked.monitor()) role.set_monitor(false);
  if (revoked.admin()) role.set_admin(false);
  return absl::OkStatus();
}

absl::Status ChangeKeyspace(const v1::UpdateUserRequest& request, UserRow& user) {
  const v1::KeyspaceAccess &granted = request.grant_keyspace(), &revoked = request.revoke_keyspace();
  if ((request.has_grant_keyspace() && !IsKeyspaceName(granted.name())) ||
      (request.has_revoke_keyspace() && !IsKeyspaceName(revoked.name()))) {
    return absl::InvalidArgumentError("a keyspace name has 1 to 63 letters, digits and hyphens");
  }
  if (request.has_revoke_keyspace()) {
    if (revoked.name() != user.keyspace() || revoked.read_only() != user.keyspace_read_only()) {
      return absl::NotFoundError(absl::StrCat("user ", request.name(), " does not have this access to keyspace ",
                                              revoked.name(), "; see `troupe auth user list`"));
    }
    user.clear_keyspace();
    user.clear_keyspace_read_only();
    // The keyspace's root has chosen the password and the roles, which must not lead into the user's next keyspace.
    // A limited user stays limited, or a new grant would give it the whole keyspace.
    const bool limited = user.etcd().limited();
    user.clear_etcd();
    if (limited) user.mutable_etcd()->set_limited(true);
  }
  if (!request.has_grant_keyspace()) return absl::OkStatus();
  // Replacing it would silently point the user's running clients at other data.
  if (!user.keyspace().empty() && user.keyspace() != granted.name()) {
    return absl::FailedPreconditionError(
        absl::StrCat("a user has only one keyspace; first run `troupe auth user revoke ", UserArgument(request.name()),
                     " --keyspace=", user.keyspace(), user.keyspace_read_only() ? ":read" : "", "`"));
  }
  user.set_keyspace(granted.name());
  user.set_keyspace_read_only(granted.read_only());
  return absl::OkStatus();
}

// Bounds the work for a request before any of it is done.
absl::Status CheckListSizes(std::initializer_list<const RepeatedStrings*> lists) {
  const auto fits = [](const RepeatedStrings* list) { return static_cast<size_t>(list->size()) <= kMaxRows; };
  if (std::ranges::all_of(lists, fits)) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("a list in the request has more than ", kMaxRows, " entries"));
}

void RevokeTokensOf(AuthRows& rows, const std::string& user) {
  std::erase_if(rows.tokens, [&](const auto& entry) { return entry.second.user() == user; });
}

absl::Status DeleteEtcdRole(AuthRows& rows, const std::string& stored_name) {
  if (rows.roles.erase(stored_name) + rows.unreadable.erase(kRoleKeyPrefix + stored_name) == 0) {
    return NoSuch("role", stored_name);
  }
  // As in etcd, its users lose the role.
  for (auto& [name, user] : rows.users) {
    if (!user.has_etcd()) continue;
    RepeatedStrings& roles = *user.mutable_etcd()->mutable_roles();
    const auto is_deleted = [&keyspace = user.keyspace(), &stored_name](const std::string& role) {
      return EtcdRoleName(keyspace, role) == stored_name;
    };
    roles.erase(std::remove_if(roles.begin(), roles.end(), is_deleted), roles.end());
  }
  return absl::OkStatus();
}

size_t BytesOfRows(const std::map<std::string, std::string>& values) {
  size_t bytes = std::string_view(kAuthRevisionKey).size() + kRevisionBytes;
  for (const auto& [key, value] : values) bytes += key.size() + value.size();
  return bytes;
}

}  // namespace

absl::Status UpdateRole(AuthRows& rows, const v1::UpdateRoleRequest& request) {
  const std::string& name = request.name();
  const v1::Permissions &granted = request.grant(), &revoked = request.revoke();
  absl::Status status = CheckChangeableRole(name);
  status.Update(CheckExistence("role", name, rows.roles.contains(name), request.create()));
  for (const PrefixKind& kind : kPrefixKinds) {
    status.Update(CheckListSizes({&(granted.*kind.in_message)(), &(revoked.*kind.in_message)()}));
    status.Update(CheckGrants(kind, (granted.*kind.in_message)()));
    status.Update(CheckGrants(kind, (revoked.*kind.in_message)()));
  }
  if (!status.ok()) return status;
  v1::Permissions role = PermissionsInRow(rows.roles[name]);
  if (status = RevokePermissions(name, revoked, role); !status.ok()) return status;
  for (const PrefixKind& kind : kPrefixKinds) {
    AddAll(Normalized((granted.*kind.in_message)()), *(role.*kind.mutable_in_message)());
  }
  if (granted.monitor()) role.set_monitor(true);
  if (granted.admin()) role.set_admin(true);
  StorePermissions(role, rows.roles[name]);
  return granted.ByteSizeLong() == 0 ? absl::OkStatus() : CheckRoleLimits(rows, name);
}

absl::Status CheckGrantsAtVersion(const v1::Permissions& granted, uint32_t cluster_version) {
  if (cluster_version >= kExactGrantsVersion) return absl::OkStatus();
  for (const PrefixKind& kind : kPrefixKinds) {
    // Roles must be able to get `inspect` before they lose it. Release 0.7 keeps the field, and has no use for it.
    if (kind.in_row == nullptr) continue;
    for (const std::string& grant : (granted.*kind.in_message)()) {
      if (!IsGrantOfName(grant)) continue;
      return RequireVersion(cluster_version, kExactGrantsVersion,
                            absl::StrCat("without a final *, which grants a plain prefix, the permission ", kind.name,
                                         " ", KeyForPeople(grant)));
    }
  }
  return absl::OkStatus();
}

absl::Status DeleteRole(AuthRows& rows, const std::string& name) {
  if (IsEtcdRoleName(name)) return DeleteEtcdRole(rows, name);
  if (absl::Status status = CheckChangeableRole(name); !status.ok()) return status;
  if (rows.roles.erase(name) + rows.unreadable.erase(kRoleKeyPrefix + name) == 0) return NoSuch("role", name);
  for (const auto& [user_name, user] : rows.users) {
    if (!HasRole(user, name)) continue;
    return absl::FailedPreconditionError(absl::StrCat("user ", user_name, " still has role ", name,
                                                      "; first run `troupe auth user revoke ", UserArgument(user_name),
                                                      " --role=", name, "`"));
  }
  return absl::OkStatus();
}

absl::Status UpdateUser(AuthRows& rows, const v1::UpdateUserRequest& request) {
  const std::string& name = request.name();
  absl::Status status = CheckChangeableUser(name);
  status.Update(CheckExistence("user", name, rows.users.contains(name), request.create()));
  status.Update(CheckListSizes({&request.grant_roles(), &request.revoke_roles()}));
  if (!status.ok()) return status;
  for (const std::string& role : request.revoke_roles()) status.Update(CheckRoleName(role));
  for (const std::string& role : request.grant_roles()) {
    status.Update(CheckRoleName(role));
    if (rows.FindRole(role) == nullptr) status.Update(NoSuch("role", role));
  }
  if (!status.ok()) return status;
  // A user whose row was unreadable may have left tokens behind. They must not become valid again.
  if (request.create()) RevokeTokensOf(rows, name);
  UserRow& user = rows.users[name];
  if (const std::string* role = RemoveAll(request.revoke_roles(), *user.mutable_roles())) {
    return absl::NotFoundError(
        absl::StrCat("user ", name, " does not have role ", *role, "; see `troupe auth user list`"));
  }
  if (status = ChangeKeyspace(request, user); !status.ok()) return status;
  if (request.grant_roles().empty()) return absl::OkStatus();
  // That password would give the role to whoever has chosen it, and etcd's API could no longer change it.
  if (user.etcd().has_password()) {
    return absl::FailedPreconditionError(
        absl::StrCat("user ", name,
                     " has a password from etcd's API, so it cannot get a native role; create another user for that"));
  }
  AddAll(request.grant_roles(), *user.mutable_roles());
  return CheckPrefixLimits("user " + name, rows.PermissionsOf(user));
}

absl::Status DeleteUser(AuthRows& rows, const std::string& name) {
  if (absl::Status status = CheckChangeableUser(name); !status.ok()) return status;
  if (rows.users.erase(name) + rows.unreadable.erase(kUserKeyPrefix + name) == 0) return NoSuch("user", name);
  RevokeTokensOf(rows, name);
  return absl::OkStatus();
}

absl::Status CreateToken(AuthRows& rows, const v1::CreateTokenRequest& request, const std::string& token,
                         absl::Time now) {
  if (request.user() == kAdminUser) {
    return absl::InvalidArgumentError(
        "the built-in user admin has no tokens; create one for another user: `troupe auth user add NAME --role=admin`");
  }
  if (absl::Status status = CheckUserName(request.user()); !status.ok()) return status;
  if (!rows.users.contains(request.user())) return NoSuch("user", request.user());
  TokenRow row;
  row.set_user(request.user());
  row.set_sha256(HashToken(token));
  row.set_create_unix_ms(absl::ToUnixMillis(now));
  if (request.has_ttl()) {
    const absl::Duration ttl = absl::Seconds(request.ttl().seconds()) + absl::Nanoseconds(request.ttl().nanos());
    if (ttl < absl::Milliseconds(1) || ttl > absl::Milliseconds(kMaxTtlMs)) {
      return absl::InvalidArgumentError("a token's TTL must be from 1 ms to 100 years; omit it for no expiry");
    }
    row.set_expire_unix_ms(absl::ToUnixMillis(now + ttl));
  }
  if (rows.tokens.emplace(TokenIdOf(token).value(), std::move(row)).second) return absl::OkStatus();
  return absl::AlreadyExistsError("another token has the same random ID; retry");
}

absl::Status RevokeToken(AuthRows& rows, const std::string& id) {
  // Not quoted, since it may be the token itself.
  if (!IsTokenId(id)) {
    return absl::InvalidArgumentError("a token's ID has 16 hexadecimal digits; see `troupe auth token list`");
  }
  if (rows.tokens.erase(id) + rows.unreadable.erase(kTokenKeyPrefix + id) == 0) return NoSuch("token", id);
  return absl::OkStatus();
}

absl::Status RevokeAnyToken(AuthRows& rows, const std::string& id, const std::string& new_id,
                            uint32_t cluster_version) {
  for (auto& [name, user] : rows.users) {
    if (!user.etcd().has_password() || user.etcd().password().token_id() != id) continue;
    absl::Status storable = RequireVersion(cluster_version, kPasswordTokenRevocationVersion,
                                           "revoking a token without changing its password");
    if (!storable.ok()) return storable;
    internal::v1::PasswordVerifier& password = *user.mutable_etcd()->mutable_password();
    if (password.first_token_id().empty()) password.set_first_token_id(id);
    password.set_token_id(new_id);
    return absl::OkStatus();
  }
  return RevokeToken(rows, id);
}

void PruneExpiredTokens(AuthRows& rows, absl::Time now) {
  int budget = 100;
  std::erase_if(rows.tokens, [&](const auto& entry) { return ExpiryOf(entry.second) <= now && budget-- > 0; });
}

absl::StatusOr<RowChanges> ChangesBetween(const AuthRows& before, const AuthRows& after) {
  const std::map<std::string, std::string> old_values = before.Encode(), new_values = after.Encode();
  // A change that adds nothing always passes, so that rows beyond a limit can be removed.
  if (new_values.size() > std::max(kMaxRows - 1, old_values.size())) {
    return absl::OutOfRangeError(absl::StrCat("a cluster may have ", kMaxRows - 1,
                                              " users, roles and tokens in all; remove some that are unused"));
  }
  if (BytesOfRows(new_values) > std::max(kMaxRowBytes, BytesOfRows(old_values))) {
    return absl::OutOfRangeError(absl::StrCat("a cluster's users, roles and tokens may take ", kMaxRowBytes >> 20,
                                              " MiB in all; remove some that are unused, or use shorter prefixes"));
  }
  RowChanges changes;
  for (const auto& [key, value] : old_values) {
    if (!new_values.contains(key)) changes[key] = std::nullopt;
  }
  for (const auto& [key, value] : new_values) {
    const auto old = old_values.find(key);
    if (old == old_values.end() || old->second != value) changes[key] = value;
  }
  return changes;
}

}  // namespace troupe::auth
