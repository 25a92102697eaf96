// Who may do what: an immutable view of a cluster's users, roles and tokens.
//
// Read next: policy_source.h, token.h, auth_rows.h, auth_changes.h, node_auth.h.
#ifndef TROUPE_KVSTORE_AUTH_POLICY_H_
#define TROUPE_KVSTORE_AUTH_POLICY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "kvstore/keyspace/key_range_set.h"

namespace troupe {

// Has all permissions, whatever is stored.
inline constexpr char kAdminUser[] = "admin";
// The role of etcd's API that allows a whole keyspace and the management of its users. It need not be stored.
inline constexpr char kEtcdRootRole[] = "root";

// From this cluster version on, `call` no longer includes `inspect`, and a grant may cover a single name.
inline constexpr uint32_t kExactGrantsVersion = 16;

// Whether a grant covers one name and what is below it, as "account:42" does. Any other grant is a plain prefix.
bool IsGrantOfName(std::string_view grant);
// The grant of everything that begins with `prefix`, and its inverse. A final "*" is written only where it is needed.
std::string GrantOfPrefix(std::string_view prefix);
std::string_view PrefixOfGrant(std::string_view grant);

// As troupe.auth.v1.Permissions. `admin` implies all others.
struct Permissions {
  std::vector<std::string> read = {}, write = {}, call = {};
  bool monitor = false;
  bool admin = false;
  std::vector<std::string> publish = {}, subscribe = {}, pool = {}, host = {}, manage = {}, inspect = {};

  bool CanRead(std::string_view key) const;
  bool CanWrite(std::string_view key) const;
  bool CanCall(std::string_view actor) const;
  bool CanManage(std::string_view actor) const;
  bool CanInspect(std::string_view actor) const;
  // These four are about all keys or actors that begin with `prefix`.
  bool CanReadAll(std::string_view prefix) const;
  bool CanWriteAll(std::string_view prefix) const;
  bool CanCallAll(std::string_view prefix) const;
  bool CanInspectAll(std::string_view prefix) const;
  bool CanMonitor() const { return monitor || admin; }

  // A name counts as ending in its separator, so the prefix "orders." covers "orders" and "orders.eu", but not
  // "orders2". Otherwise it could not allow the pattern "orders.#", which matches "orders".
  bool CanPublish(std::string_view topic) const;
  // Whether the grants cover every topic that the pattern can match.
  bool CanSubscribe(std::string_view pattern) const;
  bool CanUsePool(std::string_view name) const;
  // For the errors of a worker pool's or a topic's handlers.
  bool CanInspectPoolOrTopic(std::string_view name) const;
  // The separator is ":", as in the names of the type's actors.
  bool CanHost(std::string_view type) const;
};

// As troupe.internal.v1.PasswordVerifier.
struct StoredPassword {
  std::string bcrypt_setting, token_key, token_id, token_hash;
  std::string first_token_id = {};
};

// What etcd's Auth service has set for a user.
struct EtcdRights {
  bool HasRole(std::string_view role) const;

  std::vector<std::string> roles = {};
  bool limited = false;
  // The ranges of all the roles. They count only while AuthUser::IsLimitedToRanges.
  KeyRangeSet readable = {}, writable = {};
  std::optional<StoredPassword> password = std::nullopt;
  bool no_password = false;  // as etcd's option of that name
};

// A user with the permissions of all its roles.
struct AuthUser {
  std::string name;
  Permissions permissions;
  // What it reaches through etcd's API. Empty if it was given none.
  std::string keyspace = {};
  bool keyspace_read_only = false;
  bool has_native_roles = false;
  EtcdRights etcd = {};

  bool IsKeyspaceRoot() const { return permissions.admin || etcd.HasRole(kEtcdRootRole); }
  // Otherwise, a user with a keyspace reaches all its keys.
  bool IsLimitedToRanges() const { return etcd.limited && !IsKeyspaceRoot(); }
};

struct TokenGrant {
  std::shared_ptr<const AuthUser> user;
  std::string token_id;
  absl::Time expires = absl::InfiniteFuture();
  absl::Duration lifetime = absl::InfiniteDuration();
  bool from_password = false;  // such a token is valid only on etcd's port
};

// What is kept of a token.
struct HashedToken {
  std::string id;
  std::string hash;  // see HashToken
  std::string user;
  absl::Time expires = absl::InfiniteFuture();
  absl::Duration lifetime = absl::InfiniteDuration();
};

class AuthPolicy {
 public:
  // Adds kAdminUser, and the tokens of the users' passwords. Ignores kAdminUser's tokens, and those of unknown users.
  explicit AuthPolicy(std::vector<AuthUser> users = {}, const std::vector<HashedToken>& tokens = {},
                      bool etcd_auth_enabled = false);

  // Whether etcd's AuthEnable is in force.
  bool etcd_auth_enabled() const { return etcd_auth_enabled_; }

  // Null if there is no such user.
  std::shared_ptr<const AuthUser> FindUser(std::string_view name) const;
  // kUnauthenticated if the token is malformed, unknown or revoked. The caller checks the expiry. No error contains the
  // secret.
  absl::StatusOr<TokenGrant> FindToken(std::string_view token) const;

 private:
  struct KnownToken {
    std::string hash;
    TokenGrant grant;
  };

  std::map<std::string, std::shared_ptr<const AuthUser>, std::less<>> users_;
  std::map<std::string, KnownToken, std::less<>> tokens_;  // by id
  bool etcd_auth_enabled_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_POLICY_H_
