#include "kvstore/etcd/users/user_import.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/auth/auth_changes.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/etcd/users/password.h"
#include "kvstore/etcd/users/user_changes.h"
#include "support/text.h"

namespace troupe::etcd {
namespace {

using ImportRequest = auth::v1::ImportEtcdUsersRequest;

constexpr size_t kMaxShownNameBytes = 100;
constexpr char kNameRule[] = "a name has 1 to 64 printable characters, with no hyphen first and no space at either end";

absl::Status TooManyUsersError() {
  return absl::OutOfRangeError(absl::StrCat("with the snapshot's users and roles, the cluster would have more than ",
                                            auth::kMaxRows * kEtcdShareOfAuthRowsPercent / 100,
                                            " users, roles and tokens, or more than 0.9 MiB of them; nothing was "
                                            "imported; remove some, or add --skip-users"));
}

absl::Status TooManyRangesError(const char* kind, const std::string& name) {
  return absl::OutOfRangeError(absl::StrCat(
      kind, " ", Quoted(name, kMaxShownNameBytes), " has more than ", auth::kMaxPrefixes, " ranges, or more than ",
      auth::kMaxPrefixBytes >> 10, " KiB of them; nothing was imported; give it fewer in etcd, or add --skip-users"));
}

// It writes each role and user whole, and checks the limits once. A series of single grants would take cubic time,
// since each of those checks all ranges of the users that it affects.
class UserImport {
 public:
  UserImport(const ImportRequest& request, bool tls_required, const RandomBytes& random, AuthRows& rows)
      : request_(request),
        context_{.keyspace = request.keyspace(), .tls_required = tls_required},
        random_(random),
        before_(rows),
        rows_(rows) {}

  absl::StatusOr<auth::v1::ImportEtcdUsersResponse> Run() && {
    for (const ImportRequest::EtcdRole& role : request_.roles()) {
      if (absl::Status added = AddRole(role); !added.ok()) return added;
    }
    for (const ImportRequest::EtcdUser& user : request_.users()) {
      if (absl::Status added = AddUser(user); !added.ok()) return added;
    }
    // This includes the users that stay as they are, which may have the role root.
    for (const auto& [name, user] : rows_.users) {
      if (user.keyspace() == context_.keyspace && !FitsRangeLimits(rows_, user))
        return TooManyRangesError("user", name);
    }
    if (absl::Status safe = CheckOtherUsers(); !safe.ok()) return safe;
    if (absl::Status safe = KeepProtection(); !safe.ok()) return safe;
    return std::move(response_);
  }

 private:
  void Skip(const char* what, const std::string& name, const std::string& reason) {
    response_.add_skipped(absl::StrCat("skipped ", what, " ", Quoted(name, kMaxShownNameBytes), ": ", reason));
  }

  absl::Status AddRole(const ImportRequest::EtcdRole& role) {
    if (!IsUserName(role.name())) {
      Skip("role", role.name(), kNameRule);
      return absl::OkStatus();
    }
    if (std::cmp_greater(role.permissions_size(), auth::kMaxPrefixes)) return TooManyRangesError("role", role.name());
    // etcd can hold two permissions for one range, and then applies both.
    std::map<std::pair<std::string, std::string>, auth::v1::EtcdPermission> by_range;
    for (const auth::v1::EtcdPermission& permission : role.permissions()) {
      if (!permission.read() && !permission.write()) continue;
      // Older releases of etcd store "all keys" with an empty first key, which no key can have.
      const bool has_no_start = permission.key().empty() && !permission.range_end().empty();
      const std::string key = has_no_start ? std::string(1, '\0') : permission.key();
      auth::v1::EtcdPermission& merged = by_range[{key, permission.range_end()}];
      merged.set_key(key);
      merged.set_range_end(permission.range_end());
      merged.set_read(merged.read() || permission.read());
      merged.set_write(merged.write() || permission.write());
    }
    internal::v1::RoleRow& row = rows_.roles[EtcdRoleName(context_.keyspace, role.name())];
    row.Clear();
    for (auto& [range, permission] : by_range) {
      if (IsValidRange(range.first, range.second)) {
        *row.add_etcd_permissions() = std::move(permission);
      } else {
        Skip("a range of role", role.name(), "it has no keys");
      }
    }
    if (!RoleFitsRangeLimits(rows_, context_.keyspace, role.name())) return TooManyRangesError("role", role.name());
    response_.set_roles(response_.roles() + 1);
    return absl::OkStatus();
  }

  absl::Status AddUser(const ImportRequest::EtcdUser& user) {
    if (!IsUserName(user.name())) {
      Skip("user", user.name(), kNameRule);
      return absl::OkStatus();
    }
    // A repeated import replaces its users. A user that an administrator has made is never replaced.
    const internal::v1::UserRow* earlier = FindManagedUser(rows_, context_.keyspace, user.name());
    if (earlier != nullptr && earlier->etcd().limited()) {
      auth::DeleteUser(rows_, user.name()).IgnoreError();
      response_.add_replaced_users(user.name());
    }

    etcdserverpb::AuthUserAddRequest addition;
    addition.set_name(user.name());
    addition.mutable_options()->set_no_password(user.no_password());
    UserChangeContext with_password = context_;
    if (IsUsableBcryptHash(user.password_hash())) {
      absl::StatusOr<internal::v1::PasswordVerifier> verifier = NewVerifier(user.password_hash(), random_);
      if (!verifier.ok()) return verifier.status();
      with_password.password = *std::move(verifier);
    }
    if (!ApplyChange(addition, with_password, rows_).ok()) {
      Skip("user", user.name(), "the cluster has another user of this name");
      return absl::OkStatus();
    }
    if (!user.password_hash().empty() && !with_password.password.has_value()) {
      Skip("the password of user", user.name(),
           absl::StrCat("it is no bcrypt hash with a cost of at most ", kMaxBcryptCost));
    }
    response_.set_users(response_.users() + 1);
    GrantRoles(user);
    return absl::OkStatus();
  }

  void GrantRoles(const ImportRequest::EtcdUser& user) {
    auto& granted = *rows_.users.at(user.name()).mutable_etcd()->mutable_roles();
    for (const std::string_view role : std::set<std::string_view>(user.roles().begin(), user.roles().end())) {
      std::string name(role);
      const bool exists = name == kEtcdRootRole || rows_.roles.contains(EtcdRoleName(context_.keyspace, name));
      if (exists && IsUserName(name)) *granted.Add() = std::move(name);
    }
  }

  // A user that the import leaves as it is must not gain or lose ranges because its role is replaced.
  absl::Status CheckOtherUsers() const {
    for (const auto& [name, user] : before_.users) {
      const bool replaced = std::ranges::count(response_.replaced_users(), name) > 0;
      if (replaced || user.keyspace() != context_.keyspace) continue;
      for (const std::string& role : user.etcd().roles()) {
        const auto earlier = before_.roles.find(EtcdRoleName(context_.keyspace, role));
        if (earlier == before_.roles.end() || role == kEtcdRootRole) continue;
        if (earlier->second.SerializeAsString() == rows_.roles.at(earlier->first).SerializeAsString()) continue;
        return absl::FailedPreconditionError(
            absl::StrCat("the snapshot would change the role ", Quoted(role), " of the existing user ", Quoted(name),
                         "; nothing was imported; revoke that role from the user, or add --skip-users"));
      }
    }
    return absl::OkStatus();
  }

  bool HasRoot(const AuthRows& rows) const {
    // The admin certificate is a root of the default keyspace.
    if (context_.tls_required && context_.keyspace == kDefaultKeyspace) return true;
    return std::ranges::any_of(rows.users, [&](const auto& entry) {
      const internal::v1::UserRow& user = entry.second;
      const auto& roles = user.etcd().roles();
      const bool has_root_role = std::find(roles.begin(), roles.end(), kEtcdRootRole) != roles.end();
      return user.keyspace() == context_.keyspace && (has_root_role || rows.PermissionsOf(user).admin);
    });
  }

  // Keys that needed a login in etcd shall need one here, and somebody must be able to manage their users.
  absl::Status KeepProtection() {
    if ((before_.etcd_auth_enabled || context_.tls_required) && HasRoot(before_) && !HasRoot(rows_)) {
      return absl::FailedPreconditionError(
          absl::StrCat("keyspace ", context_.keyspace,
                       " would have no root, because the snapshot replaces its roots by users without the role root; "
                       "nothing was imported; first give that role to a user with another name, or add --skip-users"));
    }
    if (!request_.authentication_enabled() || request_.allow_unprotected()) return absl::OkStatus();
    // The setting holds for the whole port, so an import into another keyspace would lock out the default one's
    // clients.
    if (context_.keyspace == kDefaultKeyspace) {
      rows_.etcd_auth_enabled = true;
      response_.set_enables_authentication(true);
    }
    if (!rows_.etcd_auth_enabled && !context_.tls_required) {
      return absl::FailedPreconditionError(
          "etcd required authentication, but this cluster does not, so anybody could read and write these keys; "
          "nothing was imported; make the nodes require TLS, or run `etcdctl auth enable`, or add "
          "--allow-unprotected");
    }
    if (HasRoot(rows_)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("keyspace ", context_.keyspace,
                     " would have no root, because the names of the snapshot's roots are taken in this "
                     "cluster; nothing was imported; give etcd's role root to a user with a free name, and save the "
                     "snapshot again, or add --allow-unprotected"));
  }

  const ImportRequest& request_;
  const UserChangeContext context_;
  const RandomBytes& random_;
  const AuthRows before_;
  AuthRows& rows_;
  auth::v1::ImportEtcdUsersResponse response_;
};

}  // namespace

absl::StatusOr<auth::v1::ImportEtcdUsersResponse> ImportUsers(const ImportRequest& request, bool tls_required,
                                                              const RandomBytes& random, AuthRows& rows) {
  if (absl::Status valid = CheckKeyspaceName(request.keyspace()); !valid.ok()) return valid;
  if (std::cmp_greater(request.users_size() + request.roles_size(), auth::kMaxRows)) return TooManyUsersError();
  const AuthRows before = rows;
  auto response = UserImport(request, tls_required, random, rows).Run();
  if (response.ok() && !CheckEtcdShare(before, rows).ok()) return TooManyUsersError();
  return response;
}

void SubmitUserImport(AuthService& service, const ImportRequest& request, bool tls_required, Duration timeout,
                      Done<auth::v1::ImportEtcdUsersResponse> done) {
  if (request.validate_only()) {
    return service.ReadRowsForEdit(
        timeout, [request, tls_required, done = std::move(done)](absl::StatusOr<AuthRows> rows) mutable {
          if (!rows.ok()) return done(rows.status());
          done(ImportUsers(request, tls_required, SecureRandomBytes, *rows));
        });
  }
  const auto response = std::make_shared<absl::StatusOr<auth::v1::ImportEtcdUsersResponse>>();
  const auto edit = [request, tls_required, response](AuthRows& rows) {
    *response = ImportUsers(request, tls_required, SecureRandomBytes, rows);
    return response->status();
  };
  service.ChangeRows(edit, timeout, [response, done = std::move(done)](const absl::Status& status) mutable {
    if (!status.ok()) return done(status);
    done(*std::move(*response));
  });
}

}  // namespace troupe::etcd
