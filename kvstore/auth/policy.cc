#include "kvstore/auth/policy.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "kvstore/auth/password_token.h"
#include "kvstore/auth/token.h"

namespace troupe {
namespace {

using Grants = std::vector<std::string>;

// A dot or a hyphen separates nothing in a key or an actor's ID, or "user:ann" would cover "user:ann.smith".
constexpr std::string_view kPathSeparators = "/:";
constexpr std::string_view kTopicSeparators = ".";

// Whether the grant covers everything that begins with `prefix`.
bool GrantCoversPrefix(std::string_view grant, std::string_view prefix, std::string_view separators) {
  if (!IsGrantOfName(grant)) return prefix.starts_with(PrefixOfGrant(grant));
  return prefix.size() > grant.size() && prefix.starts_with(grant) &&
         separators.find(prefix[grant.size()]) != std::string_view::npos;
}

bool CoversPrefix(const Grants& grants, std::string_view prefix, std::string_view separators = kPathSeparators) {
  return std::ranges::any_of(grants,
                             [&](const std::string& grant) { return GrantCoversPrefix(grant, prefix, separators); });
}

bool CoversName(const Grants& grants, std::string_view name) {
  return std::ranges::any_of(grants, [name](const std::string& grant) {
    return grant == name || GrantCoversPrefix(grant, name, kPathSeparators);
  });
}

bool CoversTopic(const Grants& grants, std::string_view name) {
  return CoversPrefix(grants, std::string(name).append(kTopicSeparators), kTopicSeparators);
}

}  // namespace

bool IsGrantOfName(std::string_view grant) {
  // Any character beyond ASCII counts as a letter.
  return !grant.empty() && (absl::ascii_isalnum(grant.back()) || !absl::ascii_isascii(grant.back()));
}

std::string GrantOfPrefix(std::string_view prefix) {
  const bool needs_star = prefix.empty() || prefix.ends_with('*') || IsGrantOfName(prefix);
  return std::string(prefix).append(needs_star ? "*" : "");
}

std::string_view PrefixOfGrant(std::string_view grant) {
  return grant.ends_with('*') ? grant.substr(0, grant.size() - 1) : grant;
}

bool Permissions::CanRead(std::string_view key) const { return admin || CoversName(read, key); }
bool Permissions::CanWrite(std::string_view key) const { return admin || CoversName(write, key); }
bool Permissions::CanCall(std::string_view actor) const { return admin || CoversName(call, actor); }
bool Permissions::CanManage(std::string_view actor) const { return admin || CoversName(manage, actor); }
bool Permissions::CanInspect(std::string_view actor) const { return admin || CoversName(inspect, actor); }
bool Permissions::CanReadAll(std::string_view prefix) const { return admin || CoversPrefix(read, prefix); }
bool Permissions::CanWriteAll(std::string_view prefix) const { return admin || CoversPrefix(write, prefix); }
bool Permissions::CanCallAll(std::string_view prefix) const { return admin || CoversPrefix(call, prefix); }
bool Permissions::CanInspectAll(std::string_view prefix) const { return admin || CoversPrefix(inspect, prefix); }
bool Permissions::CanPublish(std::string_view topic) const { return admin || CoversTopic(publish, topic); }
bool Permissions::CanUsePool(std::string_view name) const { return admin || CoversTopic(pool, name); }
bool Permissions::CanInspectPoolOrTopic(std::string_view name) const { return admin || CoversTopic(inspect, name); }
bool Permissions::CanHost(std::string_view type) const { return admin || CoversPrefix(host, std::string(type) + ":"); }

bool Permissions::CanSubscribe(std::string_view pattern) const {
  if (admin) return true;
  const size_t wildcard = pattern.find_first_of("*#");
  if (wildcard == std::string_view::npos) return CoversTopic(subscribe, pattern);
  return CoversPrefix(subscribe, pattern.substr(0, wildcard), kTopicSeparators);
}

bool EtcdRights::HasRole(std::string_view role) const { return std::ranges::find(roles, role) != roles.end(); }

AuthPolicy::AuthPolicy(std::vector<AuthUser> users, const std::vector<HashedToken>& tokens, bool etcd_auth_enabled)
    : etcd_auth_enabled_(etcd_auth_enabled) {
  for (AuthUser& user : users) {
    const auto shared = std::make_shared<const AuthUser>(std::move(user));
    users_[shared->name] = shared;
    if (const std::optional<StoredPassword>& password = shared->etcd.password) {
      tokens_[password->token_id] = {password->token_hash,
                                     {.user = shared, .token_id = password->token_id, .from_password = true}};
    }
  }
  AuthUser admin;
  admin.name = kAdminUser;
  admin.permissions.admin = true;
  users_[kAdminUser] = std::make_shared<const AuthUser>(std::move(admin));
  for (const HashedToken& token : tokens) {
    std::shared_ptr<const AuthUser> user = FindUser(token.user);
    if (user == nullptr || token.user == kAdminUser) continue;
    tokens_[token.id] = {token.hash, {std::move(user), token.id, token.expires, token.lifetime}};
  }
}

std::shared_ptr<const AuthUser> AuthPolicy::FindUser(std::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : found->second;
}

absl::StatusOr<TokenGrant> AuthPolicy::FindToken(std::string_view token) const {
  const std::optional<std::string_view> id = TokenIdOf(token);
  if (!id.has_value()) {
    return absl::UnauthenticatedError(
        "the token is malformed; use the whole line that `troupe auth token create` printed");
  }
  const auto found = tokens_.find(*id);
  const auto matches = [token](const KnownToken& known) {
    if (known.grant.from_password) return IsCurrentPasswordToken(*known.grant.user->etcd.password, token);
    return TokenHasHash(token, known.hash);
  };
  if (found == tokens_.end() || !matches(found->second)) {
    return absl::UnauthenticatedError("the token is unknown, revoked or expired; ask an administrator for a new one");
  }
  return found->second.grant;
}

}  // namespace troupe
